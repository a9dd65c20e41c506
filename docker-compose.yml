# A three-node cluster that tolerates one failure. HTTP is on localhost ports 8080-8082, the
# Redis protocol on 6379-6381 and Sentinel on 26379-26381. Data stays in volumes until
# `docker compose down -v`.
#
#   docker compose up
#
# Add a node, as often as you like:
#
#   docker compose run -d node
#
# Compose does not recreate such a container, so the service `added` takes over. Each time it
# starts, as after `down` and `up` or a reboot, it runs the added members whose containers are
# stopped or gone. To make it look again, run `docker compose restart added`. Compose v2 removes
# the containers of `run` only with `down --remove-orphans`; until then they keep running.
#
# Without a token, anyone who can reach a port, including other containers on this network, can
# read and write. Set one before you publish the ports beyond localhost:
#
#   export THUNDERDB_TOKEN=$(openssl rand -hex 32)
#
# Redis Sentinel clients are sent to the localhost ports. If they run in containers on this network
# instead, give them thunder1:26379, thunder2:26380 and thunder3:26381, and clear the address:
#
#   export THUNDERDB_SENTINEL_ADVERTISE=
#
# Decommission a node:
#
#   docker exec CONTAINER /thunderdb leave
#
# For a node that runs in `added`, append `--addr` and its HTTP address from `thunderdb status`.
# An added node then exits for good. The first three restart and rejoin, so follow up with
# `docker compose stop SERVICE`.

x-container: &container
  environment: &environment
    THUNDERDB_TOKEN: ${THUNDERDB_TOKEN:-}
    THUNDERDB_SENTINEL_ADVERTISE: ${THUNDERDB_SENTINEL_ADVERTISE-none} # an added node publishes no port
  stop_grace_period: 30s # draining takes up to 10 s; a memory store also needs time to move its data
  restart: unless-stopped
  read_only: true # except /data
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  command:
    - serve
    - --http=0.0.0.0:8080
    - --redis=0.0.0.0:6379
    - --gossip=0.0.0.0:7946
    - --peer=0.0.0.0:7947
    - --store=disk:/data
    - &join --join=thunder1:7946,thunder2:7946,thunder3:7946
    - --bootstrap # create a cluster if a majority of the seeds is up and none belongs to one
    - --insecure # allow running without a token on this private network
  healthcheck:
    test: [CMD, /thunderdb, health]
    interval: 5s
    timeout: 3s
    retries: 3
    # A joining node is unhealthy until it has received its data. Keep Swarm and similar
    # supervisors from restarting it meanwhile.
    start_period: 24h

# Each service builds its own tag, because parallel builds of one tag race in Compose v2. The
# builds share their layers.
services:
  thunder1:
    <<: *node
    build: .
    image: thunderdb
    hostname: thunder1 # the default for --name
    ports: ["127.0.0.1:8080:8080", "127.0.0.1:6379:6379", "127.0.0.1:26379:26379"]
    environment:
      <<: *environment
      THUNDERDB_SENTINEL_ADVERTISE: ${THUNDERDB_SENTINEL_ADVERTISE-127.0.0.1:6379}
      THUNDERDB_SENTINEL: 0.0.0.0:26379 # the published port, so that it is right from both sides
    volumes: ["thunder1:/data"]

  thunder2:
    <<: *node
    build: .
    hostname: thunder2
    ports: ["127.0.0.1:8081:8080", "127.0.0.1:6380:6379", "127.0.0.1:26380:26380"]
    environment:
      <<: *environment
      THUNDERDB_SENTINEL_ADVERTISE: ${THUNDERDB_SENTINEL_ADVERTISE-127.0.0.1:6380}
      THUNDERDB_SENTINEL: 0.0.0.0:26380
    volumes: ["thunder2:/data"]

  thunder3:
    <<: *node
    build: .
    hostname: thunder3
    ports: ["127.0.0.1:8082:8080", "127.0.0.1:6381:6379", "127.0.0.1:26381:26381"]
    environment:
      <<: *environment
      THUNDERDB_SENTINEL_ADVERTISE: ${THUNDERDB_SENTINEL_ADVERTISE-127.0.0.1:6381}
      THUNDERDB_SENTINEL: 0.0.0.0:26381
    volumes: ["thunder3:/data"]

  node:
    <<: *node
    image: thunderdb # built for thunder1
    profiles: [more]
    command:
      - serve-added
      - /data # the store is /data/NAME
      - --
      - --http=0.0.0.0:8080
      - --redis=0.0.0.0:6379
      - --gossip=0.0.0.0:7946
      - --peer=0.0.0.0:7947
      - *join
      - --insecure
    volumes: ["added:/data"]
    restart: "no"

  added:
    <<: *container
    build: .
    command:
      - resume-added
      - --addr=thunder1:8080,thunder2:8080,thunder3:8080
      - /data
      - --
      - --http=0.0.0.0:0 # the nodes share this container, so each takes free ports
      - --redis=0.0.0.0:0
      - --gossip=0.0.0.0:0
      - --peer=0.0.0.0:0
      - *join
      - --insecure
    volumes: ["added:/data"]

volumes:
  thunder1:
  thunder2:
  thunder3:
  added:
