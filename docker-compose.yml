# Three nodes, each with a volume of its own, and an application with an agent, on this machine:
#
#     docker compose up -d                 # docker-compose 1.29 does as well
#
# The first run compiles the binaries in a container. After a change of the source, add --build.
#
# Open http://127.0.0.1:3000 and log in. Then kill any node, and reload the page: you are still
# logged in. The console at http://127.0.0.1:8001 shows the failover.
#
#     docker compose kill n2
#     docker compose start n2              # it is back
#     docker compose exec n1 /holdfast status
#     redis-cli -p 7001                    # or 7002, 7003: any node answers
#
# `docker compose down` keeps the data, `docker compose down -v` removes it. Settings,
# from the environment or a file .env:
#
#     HOLDFAST_REQUIREPASS   password of clients; without one, every program on this
#                            machine gets in
#     HOLDFAST_PUBLISH       address at which the ports are published: 127.0.0.1. Without a
#                            password the nodes start with no other address than that.
#     HOLDFAST_HOST          name or address of this machine for its clients: 127.0.0.1. Nodes tell
#                            it to clients that ask where the other nodes are.
#     HOLDFAST_PORT_1 ...    ports of clients, 7001 to 7003
#     HOLDFAST_HTTP_1 ...    ports of HTTP (the console, /healthz, /readyz), 8001 to 8003
#     HOLDFAST_PORT_LOGIN    port of the application, 3000
#     HOLDFAST_BACKUP_TO ... the settings for backups and restores that x-settings lists. Mount
#                            the key and a directory in docker-compose.override.yml.
#     HOLDFAST_IMAGE         name of the image
#     GO_IMAGE               image with the Go toolchain that builds it
x-build: &build
  context: .
  args: {GO_IMAGE: "${GO_IMAGE:-golang:1.27.5}"}

x-node: &node
  image: ${HOLDFAST_IMAGE:-holdfast}
  pull_policy: never # no registry has it: n1 builds it
  restart: unless-stopped
  # A node that is told to stop hands leadership over and answers what it was asked;
  # only then are its clients cut off.
  stop_grace_period: 30s
  # It writes only to its volumes, and needs no other rights.
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck: # ready: it has a leader and has caught up
    test: ["CMD", "/holdfast", "health", "127.0.0.1:8080"]
    interval: 2s
    timeout: 3s
    retries: 3
    start_period: 30s

x-settings: &settings
  HOLDFAST_JOIN: n1,n2,n3
  HOLDFAST_BOOTSTRAP_EXPECT: "3"
  HOLDFAST_SECRET_FILE: /secret/nodes # the first node that starts makes it
  HOLDFAST_REQUIREPASS: ${HOLDFAST_REQUIREPASS:-}
  HOLDFAST_EMPTY_REQUIREPASS: "true" # emptying that variable removes the password
  HOLDFAST_PUBLISH: ${HOLDFAST_PUBLISH:-127.0.0.1}
  HOLDFAST_BACKUP_TO:
  HOLDFAST_BACKUP_KEY_FILE:
  HOLDFAST_BACKUP_LOG_EVERY:
  HOLDFAST_RESTORE_FROM:
  HOLDFAST_RESTORE_UNTIL:
  HOLDFAST_RESTORE_SESSIONS:

# The nodes know each other by name. Names are looked up at every dial, so a container
# may come back with another address.
services:
  n1:
    <<: *node
    build: *build # once: all three run this image
    environment:
      <<: *settings
      HOLDFAST_ID: n1
      HOLDFAST_ADVERTISE: "n1:16379"
      HOLDFAST_ANNOUNCE: "${HOLDFAST_HOST:-127.0.0.1}:${HOLDFAST_PORT_1:-7001}"
      HOLDFAST_CONSOLE_URL: "http://${HOLDFAST_HOST:-127.0.0.1}:${HOLDFAST_HTTP_1:-8001}"
    ports:
      - "${HOLDFAST_PUBLISH:-127.0.0.1}:${HOLDFAST_PORT_1:-7001}:6379"
      - "${HOLDFAST_PUBLISH:-127.0.0.1}:${HOLDFAST_HTTP_1:-8001}:8080"
    volumes: ["n1:/data", "secret:/secret"]

  n2:
    <<: *node
    environment:
      <<: *settings
      HOLDFAST_ID: n2
      HOLDFAST_ADVERTISE: "n2:16379"
      HOLDFAST_ANNOUNCE: "${HOLDFAST_HOST:-127.0.0.1}:${HOLDFAST_PORT_2:-7002}"
      HOLDFAST_CONSOLE_URL: "http://${HOLDFAST_HOST:-127.0.0.1}:${HOLDFAST_HTTP_2:-8002}"
    ports:
      - "${HOLDFAST_PUBLISH:-127.0.0.1}:${HOLDFAST_PORT_2:-7002}:6379"
      - "${HOLDFAST_PUBLISH:-127.0.0.1}:${HOLDFAST_HTTP_2:-8002}:8080"
    volumes: ["n2:/data", "secret:/secret"]

  n3:
    <<: *node
    environment:
      <<: *settings
      HOLDFAST_ID: n3
      HOLDFAST_ADVERTISE: "n3:16379"
      HOLDFAST_ANNOUNCE: "${HOLDFAST_HOST:-127.0.0.1}:${HOLDFAST_PORT_3:-7003}"
      HOLDFAST_CONSOLE_URL: "http://${HOLDFAST_HOST:-127.0.0.1}:${HOLDFAST_HTTP_3:-8003}"
    ports:
      - "${HOLDFAST_PUBLISH:-127.0.0.1}:${HOLDFAST_PORT_3:-7003}:6379"
      - "${HOLDFAST_PUBLISH:-127.0.0.1}:${HOLDFAST_HTTP_3:-8003}:8080"
    volumes: ["n3:/data", "secret:/secret"]

  login:
    image: ${HOLDFAST_IMAGE:-holdfast}-login
    pull_policy: never
    build:
      <<: *build
      dockerfile: examples/go-login/Dockerfile
    restart: unless-stopped
    depends_on: [agent]
    ports: ["127.0.0.1:${HOLDFAST_PORT_LOGIN:-3000}:3000"]
    environment: {AGENT_ADDRESS: /agent/agent.sock}
    volumes: ["agent:/agent"]

  # login reaches it through a socket in a shared volume, so either may restart. With network_mode: service:login,
  # a restart of login would leave the agent behind in the old network namespace.
  agent:
    <<: *node
    command: agent --nodes n1,n2,n3 --unix-socket /data/agent.sock --http 127.0.0.1:8080
    depends_on: [n1, n2, n3]
    environment: {HOLDFAST_PASSWORD: "${HOLDFAST_REQUIREPASS:-}"}
    volumes: ["agent:/data"]

volumes:
  n1:
  n2:
  n3:
  secret:
  agent:
