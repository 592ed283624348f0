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
          summary: '{{ $labels.instance }} does not answer scrapes'
          description: 'If /livez answers, the node is running, and Prometheus lacks a valid token. Otherwise the other nodes accept its writes and store hints. Restart the node on its own data directory, and read its log if it exits again. An exit by SIGBUS or SIGSEGV with nothing in the log means a damaged disk or data file. In that case, start the node on an empty directory.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-down-or-keeps-restarting'
      - alert: CoterieNoNodes
        # Prometheus drops the targets of evicted and pending pods, so none of them counts as down.
        expr: absent(up{job="coterie"})
        for: 2m
        labels:
          severity: page
        annotations:
          summary: 'Prometheus finds no node to scrape'
          description: 'All pods may be evicted or pending. kubectl describe pods -l app=coterie shows why. If the nodes are running, check that their scrape job is named coterie.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-down-or-keeps-restarting'
      - alert: CoterieRestarts
        expr: changes(process_start_time_seconds{job="coterie"}[1h]) > 3
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} restarted {{ $value }} times within an hour'
          description: 'The node restarts too quickly for other alerts to fire. Look for the cause, such as a lack of memory, in journalctl -u coterie or kubectl describe pod. SIGBUS means a damaged disk or data file.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-down-or-keeps-restarting'
      - alert: CoteriePeerDown
        expr: count by (peer) (coterie_peer_up == 0)
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.peer }} is unreachable from {{ $value }} of its peers'
          description: 'Start with the node that most peers cannot reach. If that node is running, search its log for peer.unreachable and peer.unproved (failed authentication). Likely causes are a network partition, an invalid certificate or a different cluster secret.'
          runbook: 'src/docs/troubleshooting.md#nodes-cannot-reach-each-other'
      - alert: CoterieLinkDown
        # The peer is scraped and serves, so it is the way between the two that fails.
        expr: coterie_peer_up == 0 and on (peer) label_replace(coterie_state{state="serving"} == 1, "peer", "$1", "node", "(.*)")
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} cannot reach {{ $labels.peer }}, although both are running'
          description: 'Check the network between the two nodes, and restart no other node meanwhile. coterie status --every-node lists all broken links.'
          runbook: 'src/docs/troubleshooting.md#nodes-cannot-reach-each-other'
      - alert: CoterieNodeAside
        expr: coterie_aside == 1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} has stepped aside, so requests avoid it (cause: {{ $labels.cause }})'
          description: 'The other nodes do its share of the work. If one of them fails, requests must wait for this node again. coterie status and the metric coterie_delay_seconds show its delays.'
          runbook: 'src/docs/troubleshooting.md#requests-are-slow'
      - alert: CoterieStrongKeysUnavailable
        expr: coterie_strong_shards_unavailable > 0
        for: 2m
        labels:
          severity: page
        annotations:
          summary: '{{ $labels.node }} has no majority for the strong keys of {{ $value }} partitions'
          description: 'These keys cannot be read or written through this node. coterie strong lists the missing nodes.'
          runbook: 'src/docs/troubleshooting.md#strong-keys-are-unavailable'
      - alert: CoterieStrongVotesMissing
        expr: coterie_strong_votes_missing > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} cannot vote on the strong keys of {{ $value }} partitions'
          description: 'These keys may lose their majority if one more node fails. Do not stop any node until coterie status --wait returns.'
          runbook: 'src/docs/troubleshooting.md#strong-keys-are-unavailable'
      - alert: CoterieQuorumNotMet
        expr: sum by (node) (rate(coterie_request_duration_seconds_count{outcome="QUORUM_NOT_MET"}[5m])) > 0
        # As long as the range: a single request that asks for too much wakes nobody.
        for: 5m
        labels:
          severity: page
        annotations:
          summary: 'requests at {{ $labels.node }} fail because too few replicas answer'
          description: 'This node is isolated by a network partition, more nodes are down than R or W allow, or replicas answer too slowly. coterie status --every-node lists the nodes to restart, remove or replace.'
          runbook: 'src/docs/troubleshooting.md#requests-are-refused'
      - alert: CoterieOverloaded
        expr: sum by (node) (rate(coterie_request_duration_seconds_count{outcome="OVERLOADED"}[5m])) > 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} is overloaded and refuses requests'
          description: 'Look for a hot key with coterie top-keys --every-node. If there is none, check the disk of the node, or add nodes.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-overloaded'
      - alert: CoterieTooManySiblings
        expr: sum by (node) (rate(coterie_request_duration_seconds_count{outcome="TOO_MANY_SIBLINGS"}[5m])) > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} refuses puts of keys with too many siblings'
          description: 'A program calls put without the context of a get. coterie story lists the keys. To replace the siblings of a key by one value, run coterie put with --context.'
          runbook: 'src/docs/troubleshooting.md#requests-are-refused'
      - alert: CoterieSlowPuts
        # Reads and writes of Redis clients, and of counters and collections, count as operate.
        expr: histogram_quantile(0.99, sum by (le, node, op) (rate(coterie_request_duration_seconds_bucket{op=~"put|operate"}[5m]))) > 0.3
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'the p99 latency of {{ $labels.op }} requests on {{ $labels.node }} is above 300 ms'
          description: 'A disk is slow or an event loop is lagging, on this node or on a replica that it writes to. The node with the highest coterie_buffered_objects has the slow disk.'
          runbook: 'src/docs/troubleshooting.md#requests-are-slow'
      - alert: CoterieHintsOld
        expr: max by (target) (coterie_hint_oldest_age_seconds) > 86400
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'hints for {{ $labels.target }} are older than a day'
          description: 'That node is permanently gone, or cannot accept its hints. Remove or replace it.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieDiskStuck
        # Hints for a node that all others see healthy are gone within seconds, or minutes if it was long away.
        expr: max by (target) (coterie_hint_oldest_age_seconds) > 1800 unless on (target) label_replace(coterie_peer_up < 1, "target", "$1", "peer", "(.*)")
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.target }} is reachable, but does not accept its hints'
          description: 'The disk of that node is hung or full. If the disk is hung, kill the node and start it on another disk. The new disk may be empty, because the node rebuilds its data from the other replicas.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieDiskNearlyFull
        expr: coterie_storage_free_bytes < 2 * 1024 * 1024 * 1024
        for: 5m
        labels:
          severity: page
        annotations:
          summary: '{{ $labels.node }} has less than 2 GiB of free disk space'
          description: 'At 64 MiB the node stops accepting writes, and leaves them to the other nodes. If too few nodes have space, writes are refused. Delete data or add disk space.'
          runbook: 'src/docs/troubleshooting.md#a-disk-is-filling'
      - alert: CoterieCacheRefusesWrites
        # A burst may outrun eviction for a moment.
        expr: rate(coterie_cache_full_refusals_total[5m]) > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} keeps refusing writes of cached keys'
          description: 'The node is at replica.evictBytes and eviction does not free enough, or its disk is almost full. coterie status --every-node says which. A refused overwrite leaves the old value in the cache.'
          runbook: 'src/docs/troubleshooting.md#a-cache-refuses-writes'
      - alert: CoterieDamagedRows
        expr: sum by (node) (increase(coterie_damaged_rows_total[1h])) + sum by (node) (increase(coterie_scrub_found_total{kind=~"logged|hints|misplaced|miscounted"}[1h])) > 0
        for: 0m
        labels:
          severity: page
        annotations:
          summary: '{{ $labels.node }} has found damaged rows on its disk'
          description: 'The node never serves damaged rows, and repairs them if another replica has the data. Replace the disk.'
          runbook: 'src/docs/troubleshooting.md#data-is-damaged'
      - alert: CoterieUnreadablePage
        # An unreadable sector is not counted: it ends the node by SIGBUS, and CoterieNodeDown or CoterieRestarts fires.
        expr: coterie_storage_read_errors_total > 0
        for: 0m
        labels:
          severity: page
        annotations:
          summary: 'a page of the data file of {{ $labels.node }} is damaged'
          description: 'Stop the node, move its data directory away, and start the node on an empty directory. It then rebuilds its data from the other replicas.'
          runbook: 'src/docs/troubleshooting.md#data-is-damaged'
      - alert: CoterieNoRoomForConnections
        expr: sum by (node) (increase(coterie_descriptors_low_total[10m])) + sum by (node) (increase(coterie_connections_refused_total[10m])) > 0
        for: 0m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} cannot accept more client connections'
          description: 'Raise its file descriptor limit (LimitNOFILE) or links.connectionsMax. coterie status --every-node says which limit was reached.'
          runbook: 'src/docs/troubleshooting.md#clients-cannot-connect'
      - alert: CoterieThreadPoolBusy
        expr: increase(coterie_thread_pool_busy_total[10m]) > 0
        for: 0m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} rejected writes, because the thread pool of its process was busy'
          description: 'Run fewer password hashes and other thread pool jobs at once, or raise UV_THREADPOOL_SIZE. If there are no such jobs, look for a hung disk.'
          runbook: 'src/docs/troubleshooting.md#requests-are-refused'
      - alert: CoterieLogDropped
        expr: increase(coterie_log_lines_dropped_total[10m]) > 0
        for: 0m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} is dropping log lines'
          description: 'The node keeps serving. The program that reads its stderr has stopped or is too slow, or the disk that holds the log is full.'
          runbook: 'src/docs/troubleshooting.md#log-lines-are-missing'
      - alert: CoterieMessagesDropped
        expr: increase(coterie_pubsub_copies_total{outcome="dropped"}[10m]) > 0 or increase(coterie_redis_messages_dropped_total[10m]) > 0
        for: 0m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} is dropping pub/sub messages'
          description: 'Either another node or site cannot keep up with the publishers, or Redis clients publish on this node while it is overloaded or not serving. In the first case, look for a slow node or link, or raise peerBufferBytesMax.'
          runbook: 'src/docs/troubleshooting.md#messages-are-dropped'
      - alert: CoterieRefillStuck
        expr: coterie_partitions_incomplete > 0
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} is still rebuilding its data'
          description: 'coterie status --every-node says what the rebuild is waiting for, and what to do.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieEventLoopLate
        expr: nodejs_eventloop_lag_p99_seconds{job="coterie"} > 0.25
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'the event loop of {{ $labels.node }} is lagging'
          description: 'Other nodes may consider this node down. Check whether it is short of CPU.'
          runbook: 'src/docs/troubleshooting.md#requests-are-slow'
      - alert: CoterieCertificateEnds
        expr: coterie_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: 'the certificate of {{ $labels.node }} expires within two weeks'
          description: 'Replace the certificate, or the issuer in its chain that expires first, and send SIGHUP to the node.'
          runbook: 'src/docs/troubleshooting.md#clients-cannot-connect'
      - alert: CoterieClockSkew
        # Off for most others: a node whose own clock is wrong sees all of them off.
        expr: avg by (peer) (abs(coterie_peer_clock_offset_seconds) > bool 5) > 0.5
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'the clock of {{ $labels.peer }} differs from most other nodes by more than 5 s'
          description: 'Fix the time synchronisation on that machine. A clock that is ahead wins last-write-wins conflicts, and can make values with a TTL expire early and permanently.'
          runbook: 'src/docs/troubleshooting.md#a-clock-is-wrong'
      - alert: CoterieClientsCutOff
        expr: increase(coterie_memory_cuts_total[10m]) > 0
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} has disconnected clients, because its clients together used too much memory'
          description: 'Look for clients that do not read their replies or messages, or raise the setting memory.'
          runbook: 'src/docs/troubleshooting.md#memory-is-short'
      - alert: CoterieMemoryHigh
        expr: coterie_memory_resident_bytes > 0.9 * (coterie_memory_budget_bytes > 0)
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} uses over 90 % of its memory budget'
          description: 'coterie status shows what uses the memory. Raise the setting memory, or lower the cache sizes that you have set.'
          runbook: 'src/docs/troubleshooting.md#memory-is-short'
      - alert: CoterieIssuerAtLimit
        expr: rate(coterie_signed_refusals_total{reason="issuer"}[5m]) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.node }} refuses browser clients, because the issuer of their tokens has reached a limit'
          description: 'The log event security.signed-refused names the limit. Raise that limit in the tokens file, or add nodes.'
          runbook: 'src/docs/troubleshooting.md#a-node-is-overloaded'
      - alert: CoterieDeadKeysGrow
        # A node counts its dead keys only while reaping is blocked, and with much data once an hour.
        expr: deriv(coterie_dead_keys[2h]) * 3600 > 1000 and coterie_dead_keys
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: 'tombstone purging is blocked, and {{ $labels.node }} gains {{ $value | humanize }} dead keys per hour'
          description: 'coterie status names the node that purging waits for. Bring that node back, on an empty disk if necessary, or run coterie node remove --gone, which also accepts a node that was already removed or replaced. Without --gone, a removal blocks purging for removedReturnMs, seven days by default. If the status says that restarts prevent purging, stop restarting nodes.'
          runbook: 'src/docs/troubleshooting.md#a-disk-is-filling'
      - alert: CoterieNotCompared
        expr: max by (node, peer) (coterie_exchange_equal_age_seconds) > 3600 unless on (node, peer) coterie_peer_up == 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'anti-entropy has not found {{ $labels.node }} in sync with {{ $labels.peer }} for over an hour'
          description: 'coterie repair status shows the differences.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieNodeBehind
        # The owner itself reports this, and so does each node that had no room for its hints.
        expr: max by (owner) (coterie_owner_behind_seconds) > 900
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $labels.owner }} has been behind the other replicas for over 15 minutes'
          description: 'Do not stop any other node. Check that this node is up, and has free disk space. coterie status --wait says what it is waiting for.'
          runbook: 'src/docs/troubleshooting.md#a-node-stays-behind'
      - alert: CoterieSiteBehind
        # Each node tells of its own partitions, and says +Inf until it has compared them since its start.
        expr: max by (from, to) (coterie_site_behind_seconds) > 300
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'the site {{ $labels.to }} is more than five minutes behind {{ $labels.from }}'
          description: 'Writes that have not been replicated yet are lost if {{ $labels.from }} is destroyed. coterie status says whether the link between the sites is down, or a new site is still being filled. The sites catch up automatically once the cause is fixed. Remove a site only if it is permanently lost.'
          runbook: 'src/docs/troubleshooting.md#a-site-is-behind'
