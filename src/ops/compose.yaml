# Three nodes on one machine, each with its own volume. Once, beside this file:
#
#   docker build -t coterie -f Dockerfile ../..
#   chmod 700 .                      # keeps other users of this machine from the next two files
#   docker run --rm coterie secret > secret
#   docker run --rm --user "$(id -u):$(id -g)" -v "$PWD:/here" coterie token add --file /here/tokens.json --name me --role admin --role write
#   chmod 644 secret tokens.json     # read by the user of the image
#   docker compose up --detach
#   COTERIE_TOKEN=… coterie status --url ws://127.0.0.1:7400
#   REDISCLI_AUTH=… redis-cli -p 7600 ping     # the password is the token
#
# Restart nodes or replace volumes one at a time, and run `coterie status --wait` after each.
#
# With rootless Docker say --user 0, which is you there.
#
# After a change of tokens, run this for n1, n2 and n3 in turn:
#   coterie status --wait 10m && docker compose up --detach --force-recreate n1
# A container keeps the file that was there when it was made, and `coterie token` replaces that file.
name: coterie

x-node: &node
  image: coterie
  # Not on-failure: that leaves nodes down after an orderly reboot of the machine.
  restart: unless-stopped
  stop_grace_period: 30s
  # The node sizes its caches and buffers by this limit.
  mem_limit: 1g
  secrets: [secret, tokens]
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-environment: &environment
  COTERIE_LISTEN: 0.0.0.0:7400
  COTERIE_REDIS: 0.0.0.0:6379
  # Take it out once you have run `coterie strong add`.
  COTERIE_BOOTSTRAP: n1,n2,n3
  COTERIE_SEED: ws://n1:7400,ws://n2:7400,ws://n3:7400
  COTERIE_SECRET_FILE: /run/secrets/secret
  COTERIE_TOKENS_FILE: /run/secrets/tokens

services:
  n1:
    <<: *node
    environment: { <<: *environment, COTERIE_ID: n1, COTERIE_ADVERTISE: ws://n1:7400 }
    volumes: [n1:/data]
    ports: ['127.0.0.1:7400:7400', '127.0.0.1:7600:6379']
  n2:
    <<: *node
    environment: { <<: *environment, COTERIE_ID: n2, COTERIE_ADVERTISE: ws://n2:7400 }
    volumes: [n2:/data]
    ports: ['127.0.0.1:7401:7400', '127.0.0.1:7601:6379']
  n3:
    <<: *node
    environment: { <<: *environment, COTERIE_ID: n3, COTERIE_ADVERTISE: ws://n3:7400 }
    volumes: [n3:/data]
    ports: ['127.0.0.1:7402:7400', '127.0.0.1:7602:6379']

volumes:
  n1:
  n2:
  n3:

secrets:
  secret:
    file: ./secret
  tokens:
    file: ./tokens.json
