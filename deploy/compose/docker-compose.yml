# One node of a cluster over three machines: use the same file on each of them. Nodes and clients
# use TLS.
#
# Create the certificates once, and copy certs/ without ca.key next to this file on each machine:
#
#   thunderdb certs ca && thunderdb certs node 10.0.0.1 10.0.0.2 10.0.0.3
#   chown -R 65532 certs # the user of the image
#
# Configure each machine in a .env file next to this one:
#
#   NODE=n1
#   ADDRESS=10.0.0.1
#   SEEDS=10.0.0.1:7946,10.0.0.2:7946,10.0.0.3:7946
#
# Start all three. In a rolling restart, run the second command before each node:
#
#   docker compose up -d
#   docker compose exec node /thunderdb status --wait

services:
  node:
    build: ../..
    image: thunderdb
    network_mode: host # the other machines reach the node at this one's address
    command:
      - serve
      - --http=${ADDRESS}:8080
      - --redis=${ADDRESS}:6379
      - --sentinel=${ADDRESS}:26379 # open it to the same clients as 6379
      - --gossip=${ADDRESS}:7946
      - --peer=${ADDRESS}:7947
      - --store=disk:/data
      - --bootstrap-expect=3 # create a cluster once three nodes are up and none belongs to one
    environment: # also used by CLI commands in the container
      THUNDERDB_NAME: ${NODE:?set NODE in .env to the name of this node}
      THUNDERDB_ADDR: ${ADDRESS:?set ADDRESS in .env to the IP address of this machine}:8080
      THUNDERDB_JOIN: ${SEEDS:?set SEEDS in .env to the gossip addresses of the nodes}
      THUNDERDB_DEPLOYMENT: compose-machines
      NO_PROXY: ${ADDRESS} # for commands, if Docker gives containers a proxy; thunderdb also follows Docker's no_proxy
      THUNDERDB_HOLD_FEATURE_LEVEL: ${THUNDERDB_HOLD_FEATURE_LEVEL:-} # true in .env lets you roll back an upgrade
      THUNDERDB_TOKEN: "@/certs/token"
      # THUNDERDB_TOKENS: /certs/clients # the applications' tokens, from `thunderdb token create`
      THUNDERDB_TLS_CA: /certs/ca.crt
      THUNDERDB_TLS_CERT: /certs/node.crt
      THUNDERDB_TLS_KEY: /certs/node.key
    volumes: ["data:/data", "./certs:/certs:ro"]
    healthcheck:
      test: [CMD, /thunderdb, health]
      interval: 5s
      timeout: 3s
      retries: 3
      start_period: 24h # a joining node is unhealthy until it has received its data
    stop_grace_period: 30s
    restart: unless-stopped
    read_only: true # except /data
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

volumes:
  data:
