# A three-node cluster that tolerates one failure. HTTP is on localhost ports 8080-8082, the
# Redis protocol on 6379-6381 and Sentinel on 26379-26381. The manual is docs/compose.md.
#
#   docker compose up
#
# Settings go into the file .env, and take effect with `docker compose up -d`:
#
#   echo COMPOSE_PROFILES=thunder4 >>.env    # adds a node; `six` adds thunder4 to thunder6
#   echo THUNDER1_REDIS_PORT=16379 >>.env    # if a local Redis has port 6379
#
# Without a token, anyone who can reach a port, including other containers on this network, can
# read and write. Set one before you publish the ports beyond localhost:
#
#   echo THUNDERDB_TOKEN=$(openssl rand -hex 32) >>.env
#
# Data stays in volumes. To delete it, with the containers of all profiles:
#
#   docker compose --profile six --profile more down -v --remove-orphans

x-container: &container
  environment:
    - &token THUNDERDB_TOKEN=${THUNDERDB_TOKEN:-}
    - &deployment THUNDERDB_DEPLOYMENT=compose
    - &advertise THUNDERDB_SENTINEL_ADVERTISE=${THUNDERDB_SENTINEL_ADVERTISE-none}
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
    ports:
      - 127.0.0.1:${THUNDER1_HTTP_PORT:-8080}:8080
      - 127.0.0.1:${THUNDER1_REDIS_PORT:-6379}:6379
      - 127.0.0.1:${THUNDER1_SENTINEL_PORT:-26379}:${THUNDER1_SENTINEL_PORT:-26379}
    environment:
      - *token
      - *deployment
      - *advertise
      # This overrides the line above unless you set that variable, which changes the name here to
      # an unused one. docker-compose 1.29 cannot nest one variable in the default of another.
      - THUNDERDB${THUNDERDB_SENTINEL_ADVERTISE-_SENTINEL_ADVERTISE}=127.0.0.1:${THUNDER1_REDIS_PORT:-6379}
      - THUNDERDB_SENTINEL=0.0.0.0:${THUNDER1_SENTINEL_PORT:-26379} # the same port inside and outside
      - THUNDERDB_ZONE=thunder1
    volumes: ["thunder1:/data"]

  thunder2:
    <<: *node
    build: .
    hostname: thunder2
    ports:
      - 127.0.0.1:${THUNDER2_HTTP_PORT:-8081}:8080
      - 127.0.0.1:${THUNDER2_REDIS_PORT:-6380}:6379
      - 127.0.0.1:${THUNDER2_SENTINEL_PORT:-26380}:${THUNDER2_SENTINEL_PORT:-26380}
    environment:
      - *token
      - *deployment
      - *advertise
      - THUNDERDB${THUNDERDB_SENTINEL_ADVERTISE-_SENTINEL_ADVERTISE}=127.0.0.1:${THUNDER2_REDIS_PORT:-6380}
      - THUNDERDB_SENTINEL=0.0.0.0:${THUNDER2_SENTINEL_PORT:-26380}
      - THUNDERDB_ZONE=thunder2
    volumes: ["thunder2:/data"]

  thunder3:
    <<: *node
    build: .
    hostname: thunder3
    ports:
      - 127.0.0.1:${THUNDER3_HTTP_PORT:-8082}:8080
      - 127.0.0.1:${THUNDER3_REDIS_PORT:-6381}:6379
      - 127.0.0.1:${THUNDER3_SENTINEL_PORT:-26381}:${THUNDER3_SENTINEL_PORT:-26381}
    environment:
      - *token
      - *deployment
      - *advertise
      - THUNDERDB${THUNDERDB_SENTINEL_ADVERTISE-_SENTINEL_ADVERTISE}=127.0.0.1:${THUNDER3_REDIS_PORT:-6381}
      - THUNDERDB_SENTINEL=0.0.0.0:${THUNDER3_SENTINEL_PORT:-26381}
      - THUNDERDB_ZONE=thunder3
    volumes: ["thunder3:/data"]

  thunder4:
    <<: *node
    build: .
    profiles: [thunder4, six]
    command: &joiner
      - serve
      - --http=0.0.0.0:8080
      - --redis=0.0.0.0:6379
      - --gossip=0.0.0.0:7946
      - --peer=0.0.0.0:7947
      - --store=disk:/data
      - *join
      - --insecure
    hostname: thunder4
    ports:
      - 127.0.0.1:${THUNDER4_HTTP_PORT:-8083}:8080
      - 127.0.0.1:${THUNDER4_REDIS_PORT:-6382}:6379
      - 127.0.0.1:${THUNDER4_SENTINEL_PORT:-26382}:${THUNDER4_SENTINEL_PORT:-26382}
    environment:
      - *token
      - *deployment
      - *advertise
      - THUNDERDB${THUNDERDB_SENTINEL_ADVERTISE-_SENTINEL_ADVERTISE}=127.0.0.1:${THUNDER4_REDIS_PORT:-6382}
      - THUNDERDB_SENTINEL=0.0.0.0:${THUNDER4_SENTINEL_PORT:-26382}
      - THUNDERDB_ZONE=thunder4
    volumes: ["thunder4:/data"]

  thunder5:
    <<: *node
    build: .
    profiles: [thunder5, six]
    command: *joiner
    hostname: thunder5
    ports:
      - 127.0.0.1:${THUNDER5_HTTP_PORT:-8084}:8080
      - 127.0.0.1:${THUNDER5_REDIS_PORT:-6383}:6379
      - 127.0.0.1:${THUNDER5_SENTINEL_PORT:-26383}:${THUNDER5_SENTINEL_PORT:-26383}
    environment:
      - *token
      - *deployment
      - *advertise
      - THUNDERDB${THUNDERDB_SENTINEL_ADVERTISE-_SENTINEL_ADVERTISE}=127.0.0.1:${THUNDER5_REDIS_PORT:-6383}
      - THUNDERDB_SENTINEL=0.0.0.0:${THUNDER5_SENTINEL_PORT:-26383}
      - THUNDERDB_ZONE=thunder5
    volumes: ["thunder5:/data"]

  thunder6:
    <<: *node
    build: .
    profiles: [thunder6, six]
    command: *joiner
    hostname: thunder6
    ports:
      - 127.0.0.1:${THUNDER6_HTTP_PORT:-8085}:8080
      - 127.0.0.1:${THUNDER6_REDIS_PORT:-6384}:6379
      - 127.0.0.1:${THUNDER6_SENTINEL_PORT:-26384}:${THUNDER6_SENTINEL_PORT:-26384}
    environment:
      - *token
      - *deployment
      - *advertise
      - THUNDERDB${THUNDERDB_SENTINEL_ADVERTISE-_SENTINEL_ADVERTISE}=127.0.0.1:${THUNDER6_REDIS_PORT:-6384}
      - THUNDERDB_SENTINEL=0.0.0.0:${THUNDER6_SENTINEL_PORT:-26384}
      - THUNDERDB_ZONE=thunder6
    volumes: ["thunder6:/data"]

  # The nodes of `docker compose run -d node` keep their stores in one volume, and `added` runs
  # those whose containers are gone. They share the unnamed zone, so they hold at most one replica
  # of a key between them. Prefer thunder4 to thunder6.
  node:
    <<: *node
    image: thunderdb # built for thunder1
    profiles: [more]
    environment: [*token, *deployment, *advertise, THUNDERDB_SCALED_SERVICE=node]
    command:
      - serve-added
      - &seeds --addr=thunder1:8080,thunder2:8080,thunder3:8080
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
      - *seeds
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
  thunder4:
  thunder5:
  thunder6:
  added:
