# Three nodes on one machine, for development. They have no accounts and no TLS, so their ports are
# published only on loopback. docs/start/install.md has the commands.
name: sluice

x-node: &node
  image: ${SLUICE_IMAGE:-localhost/sluice}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 60s
  secrets: [cluster]
  environment:
    SLUICE_PEERS_LIST: node1:7401,node2:7401,node3:7401
    SLUICE_PEERS_SECRET_FILE: /run/secrets/cluster
    SLUICE_PEERS_LISTEN: 0.0.0.0:7401
    SLUICE_NODE_LISTEN: 0.0.0.0:7400
    SLUICE_OPS_LISTEN: 0.0.0.0:7480
    SLUICE_ADAPTERS_REDIS_LISTEN: 0.0.0.0:7379
    SLUICE_ADAPTERS_HTTP_LISTEN: 0.0.0.0:7380
    SLUICE_NODE_INSECURE_PLAINTEXT: "true"
    SLUICE_NODE_INSECURE_NO_ACCOUNTS: "true"
    # For `docker compose exec node1 sluice …`.
    SLUICE_SERVER: node1:7400,node2:7400,node3:7400
    SLUICE_CLUSTER: node1:7401,node2:7401,node3:7401
  healthcheck:
    test: [CMD, sluice, group, list, --server, "127.0.0.1:7400"]
    interval: 5s
    start_period: 60s

services:
  node1:
    <<: *node
    volumes: ["node1:/var/lib/sluice"]
    ports: ["127.0.0.1:7379:7379", "127.0.0.1:7380:7380", "127.0.0.1:7480:7480"]
  node2:
    <<: *node
    volumes: ["node2:/var/lib/sluice"]
    ports: ["127.0.0.1:17379:7379", "127.0.0.1:17380:7380", "127.0.0.1:17480:7480"]
  node3:
    <<: *node
    volumes: ["node3:/var/lib/sluice"]
    ports: ["127.0.0.1:27379:7379", "127.0.0.1:27380:7380", "127.0.0.1:27480:7480"]

volumes:
  node1:
  node2:
  node3:

secrets:
  cluster:
    file: cluster.secret
