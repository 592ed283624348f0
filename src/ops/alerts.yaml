# Alert rules for Prometheus: rule_files of prometheus.yml. They go by a scrape job of this name:
#
#   scrape_configs:
#     - job_name: coterie
#       # Any token of the tokens file. On loopback none is needed.
#       authorization: { credentials_file: /etc/prometheus/coterie-token }
#       static_configs:
#         - targets: ['a.example:7500', 'b.example:7500'] # --admin of each node
#
# In Kubernetes, for the pods of kubernetes.yaml, instead of static_configs:
#
#       kubernetes_sd_configs: [{ role: pod }]
#       relabel_configs:
#         - source_labels: [__meta_kubernetes_pod_label_app, __meta_kubernetes_pod_container_port_name]
#           regex: coterie;admin
#           action: keep
#
# The annotation runbook names each alert's entry in the manual, by its path in the package.
groups:
  - name: coterie
    rules:
      - alert: CoterieNodeDown
        expr: up{job="coterie"} == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: 'If /livez answers, it runs, and only Prometheus lacks a valid token. Otherwise the others take its writes and keep hints: restart it on its own directory. If it ends again, its log says why. If that is silent, and it ended by SIGBUS or SIGSEGV, its disk or data file is damaged: start it on an empty directory.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-down-or-keeps-restarting'
      - alert: CoterieNoNodes
        # Prometheus drops the targets of evicted and pending pods, so none of them counts as down.
        expr: absent(up{job="coterie"})
        for: 2m
        labels:
          severity: page
        annotations:
          summary: 'Prometheus finds no node to scrape'
          description: 'All pods are evicted or pending: kubectl describe pods -l app=coterie says why. If the nodes run, check that their scrape job is named coterie.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-down-or-keeps-restarting'
      - alert: CoterieRestarts
        expr: changes(process_start_time_seconds{job="coterie"}[1h]) > 3
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} restarted {{ $value }} times within an hour'
          description: 'It is back before other alerts fire. journalctl -u coterie, or kubectl describe pod, says what ends it: a lack of memory, perhaps. SIGBUS means a damaged disk or data file.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-down-or-keeps-restarting'
      - alert: CoteriePeerDown
        expr: count by (peer) (coterie_peer_up == 0)
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.peer }} is down as seen by {{ $value }} of the others'
          description: 'If it runs, look first at the node that most others miss. Its log says why (peer.unreachable, peer.unproved): a cut, a certificate, another secret.'
          runbook: 'src/docs/troubleshooting.md#nodes-cannot-reach-each-other'
      - alert: CoterieLinkDown
        # The peer is scraped and serves, so it is the way between the two that fails.
        expr: coterie_peer_up == 0 and on (peer) label_replace(coterie_state{state="serving"} == 1, "peer", "$1", "node", "(.*)")
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} cannot reach {{ $labels.peer }}, though both run'
          description: 'Check the network between them, and restart no other node meanwhile. coterie status --every-node names all such links.'
          runbook: 'src/docs/troubleshooting.md#nodes-cannot-reach-each-other'
      - alert: CoterieNodeAside
        expr: coterie_aside == 1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} has stepped aside ({{ $labels.cause }})'
          description: 'The others do its share of the work, and would wait for it if one of them failed. coterie status and coterie_delay_seconds have the figures.'
          runbook: 'src/docs/troubleshooting.md#requests-are-slow'
      - alert: CoterieStrongKeysUnavailable
        expr: coterie_strong_shards_unavailable > 0
        for: 2m
        labels:
          severity: page
        annotations:
          summary: '{{ $labels.node }} has no majority for the strong keys of {{ $value }} partitions'
          description: 'They can be neither read nor written there. coterie strong names the missing nodes.'
          runbook: 'src/docs/troubleshooting.md#strong-keys-are-unavailable'
      - alert: CoterieStrongVotesMissing
        expr: coterie_strong_votes_missing > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} has no vote on the strong keys of {{ $value }} partitions'
          description: 'They may lose their majority with one more node. Stop none until coterie status --wait ends.'
          runbook: 'src/docs/troubleshooting.md#strong-keys-are-unavailable'
      - alert: CoterieQuorumNotMet
        expr: sum by (node) (rate(coterie_request_duration_seconds_count{outcome="QUORUM_NOT_MET"}[5m])) > 0
        # As long as the range: a single request that asks for too much wakes nobody.
        for: 5m
        labels:
          severity: page
        annotations:
          summary: 'requests at {{ $labels.node }} fail because too few replicas answer'
          description: 'It is cut off, more nodes are away than R or W allow, or they answer too late. coterie status --every-node names those to start again, remove or replace.'
          runbook: 'src/docs/troubleshooting.md#requests-are-refused'
      - alert: CoterieOverloaded
        expr: sum by (node) (rate(coterie_request_duration_seconds_count{outcome="OVERLOADED"}[5m])) > 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} is overloaded and refuses requests'
          description: 'coterie top-keys --every-node finds a hot key. Otherwise add nodes, or look at its disk.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-overloaded'
      - alert: CoterieTooManySiblings
        expr: sum by (node) (rate(coterie_request_duration_seconds_count{outcome="TOO_MANY_SIBLINGS"}[5m])) > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} refuses puts of keys with too many siblings'
          description: 'Their writers do not pass the context of a get. coterie story names the keys; one put with --context merges the siblings of a key.'
          runbook: 'src/docs/troubleshooting.md#requests-are-refused'
      - alert: CoterieSlowPuts
        # Reads and writes of Redis clients, and of counters and collections, count as operate.
        expr: histogram_quantile(0.99, sum by (le, node, op) (rate(coterie_request_duration_seconds_bucket{op=~"put|operate"}[5m]))) > 0.3
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'p99 of {{ $labels.op }} requests on {{ $labels.node }} is above 300 ms'
          description: 'A slow disk or a late event loop, here or on a node that it writes to. Where coterie_buffered_objects is highest, the disk is slow.'
          runbook: 'src/docs/troubleshooting.md#requests-are-slow'
      - alert: CoterieHintsOld
        expr: max by (target) (coterie_hint_oldest_age_seconds) > 86400
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'hints for {{ $labels.target }} are older than a day'
          description: 'The node is permanently gone, or cannot accept them: remove or replace it.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieDiskStuck
        # Hints for a node that all others see healthy are gone within seconds, or minutes if it was long away.
        expr: max by (target) (coterie_hint_oldest_age_seconds) > 1800 unless on (target) label_replace(coterie_peer_up < 1, "target", "$1", "peer", "(.*)")
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.target }} answers, but does not take its hints'
          description: 'Its disk hangs or is full. If it hangs, kill the node and start it on another disk, which may be empty: the other replicas rebuild it.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieDiskNearlyFull
        expr: coterie_storage_free_bytes < 2 * 1024 * 1024 * 1024
        for: 5m
        labels:
          severity: page
        annotations:
          summary: 'less than 2 GiB free on {{ $labels.node }}'
          description: 'At 64 MiB it takes no writes and leaves them to the others; where those are too few, they are refused.'
          runbook: 'src/docs/troubleshooting.md#a-disk-is-filling'
      - alert: CoterieDamagedRows
        expr: sum by (node) (increase(coterie_damaged_rows_total[1h])) + sum by (node) (increase(coterie_scrub_found_total{kind=~"logged|hints|misplaced|miscounted"}[1h])) > 0
        for: 0m
        labels:
          severity: page
        annotations:
          summary: 'damaged rows on the disk of {{ $labels.node }}'
          description: 'They are never served, and are repaired if there is another copy; replace the disk.'
          runbook: 'src/docs/troubleshooting.md#data-is-damaged'
      - alert: CoterieUnreadablePage
        # An unreadable sector is not counted: it ends the node by SIGBUS, and CoterieNodeDown or CoterieRestarts fires.
        expr: coterie_storage_read_errors_total > 0
        for: 0m
        labels:
          severity: page
        annotations:
          summary: 'a page of the data file of {{ $labels.node }} is damaged'
          description: 'Stop the node, move its directory away, and start it on an empty one: the other replicas rebuild it.'
          runbook: 'src/docs/troubleshooting.md#data-is-damaged'
      - alert: CoterieNoRoomForConnections
        expr: sum by (node) (increase(coterie_descriptors_low_total[10m])) + sum by (node) (increase(coterie_connections_refused_total[10m])) > 0
        for: 0m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} has no room for more clients'
          description: 'Raise its limit of file descriptors (LimitNOFILE) or links.connectionsMax: coterie status --every-node says which.'
          runbook: 'src/docs/troubleshooting.md#clients-cannot-connect'
      - alert: CoterieThreadPoolBusy
        expr: increase(coterie_thread_pool_busy_total[10m]) > 0
        for: 0m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} took no writes while the thread pool of its process was busy'
          description: 'Run fewer password hashes and other jobs of the pool at once, or raise UV_THREADPOOL_SIZE. If there are none, look for a disk that hangs.'
          runbook: 'src/docs/troubleshooting.md#requests-are-refused'
      - alert: CoterieLogDropped
        expr: increase(coterie_log_lines_dropped_total[10m]) > 0
        for: 0m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} drops lines of its log'
          description: 'The node keeps serving. Whatever reads its stderr has stopped or is too slow, or the disk of the log is full.'
          runbook: 'src/docs/troubleshooting.md#log-lines-are-missing'
      - alert: CoterieMessagesDropped
        expr: increase(coterie_pubsub_copies_total{outcome="dropped"}[10m]) > 0 or increase(coterie_redis_messages_dropped_total[10m]) > 0
        for: 0m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} drops published messages'
          description: 'Another node or site takes them more slowly than they are published. Look for a slow node or link, or raise peerBufferBytesMax. Or Redis clients publish at this node while it is overloaded or does not serve.'
          runbook: 'src/docs/troubleshooting.md#messages-are-dropped'
      - alert: CoterieRefillStuck
        expr: coterie_partitions_incomplete > 0
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} is still rebuilding its data'
          description: 'coterie status --every-node says what it waits for, and what to do.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieEventLoopLate
        expr: nodejs_eventloop_lag_p99_seconds{job="coterie"} > 0.25
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'the event loop of {{ $labels.node }} is late'
          description: 'Other nodes may consider it down.'
          runbook: 'src/docs/troubleshooting.md#requests-are-slow'
      - alert: CoterieCertificateEnds
        expr: coterie_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: 'the certificate of {{ $labels.node }} expires within two weeks'
          description: 'Renew the file, then SIGHUP.'
          runbook: 'src/docs/troubleshooting.md#clients-cannot-connect'
      - alert: CoterieClockSkew
        # Off for most others: a node whose own clock is wrong sees all of them off.
        expr: avg by (peer) (abs(coterie_peer_clock_offset_seconds) > bool 5) > 0.5
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'the clock of {{ $labels.peer }} is off'
          description: 'Under last-write-wins the clock that is ahead wins, and it makes values with a time-to-live expire early and permanently.'
          runbook: 'src/docs/troubleshooting.md#a-clock-is-wrong'
      - alert: CoterieClientsCutOff
        expr: increase(coterie_memory_cuts_total[10m]) > 0
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} has cut off clients, because all of them together held too much memory'
          description: 'Look for clients that do not read their replies or messages, or raise memory.'
          runbook: 'src/docs/troubleshooting.md#memory-is-short'
      - alert: CoterieMemoryHigh
        expr: coterie_memory_resident_bytes > 0.9 * (coterie_memory_budget_bytes > 0)
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} uses over 90 % of its memory'
          description: 'coterie status shows what uses it. Raise memory, or lower the caches that are set explicitly.'
          runbook: 'src/docs/troubleshooting.md#memory-is-short'
      - alert: CoterieIssuerAtLimit
        expr: rate(coterie_signed_refusals_total{reason="issuer"}[5m]) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} refuses web pages, since their issuer is at a total limit'
          description: 'The log names the limit in security.signed-refused. Raise it in the tokens file, or add nodes.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-overloaded'
      - alert: CoterieDeadKeysGrow
        # A node counts its dead keys only while reaping is blocked, and with much data once an hour.
        expr: deriv(coterie_dead_keys[2h]) * 3600 > 1000 and coterie_dead_keys
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: 'reaping is blocked, and the dead keys on {{ $labels.node }} grow by {{ $value | humanize }} an hour'
          description: 'coterie status names the node that reaping waits for. Bring it back, on an empty disk if need be, or run coterie node remove --gone, also if it was removed or replaced before. Without --gone, a removal blocks reaping for removedReturnMs, seven days by default. If the status says that restarts prevent purging, pause them.'
          runbook: 'src/docs/troubleshooting.md#a-disk-is-filling'
      - alert: CoterieNotCompared
        expr: max by (node, peer) (coterie_exchange_equal_age_seconds) > 3600 unless on (node, peer) coterie_peer_up == 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} was last found equal with {{ $labels.peer }} an hour ago'
          description: 'coterie repair status says what differs.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieNodeBehind
        # The owner itself reports this, and so does each node that had no room for its hints.
        expr: max by (owner) (coterie_owner_behind_seconds) > 900
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.owner }} has been behind its co-owners for a quarter of an hour'
          description: 'Stop no other node. coterie status --wait says what it waits for. Check that the node is up, and that its disk has room.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieSiteBehind
        # Each node tells of its own partitions, and says +Inf until it has compared them since its start.
        expr: max by (from, to) (coterie_site_behind_seconds) > 300
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'the site {{ $labels.to }} is more than five minutes behind {{ $labels.from }}'
          description: 'Writes that have not crossed are lost if {{ $labels.from }} is destroyed. coterie status says whether the link between the two is cut, or a new site is still being filled. They catch up by themselves; remove a site that is lost for good.'
          runbook: 'src/docs/troubleshooting.md#a-site-is-behind'
