# Three nodes on one machine, to try a cluster, from the image `rnacos`: docker compose -f packaging/container/compose.yaml up
# Compose reads RNACOS_CLUSTER_TOKEN from the file .env in this directory. See docs/operations/docker.md.
# The console and the API: http://127.0.0.1:8848
x-node: &node
  image: rnacos
  read_only: true
  restart: unless-stopped
  stop_grace_period: 30s

x-settings: &settings
  # Applications need no login. Set this to "true" before you publish the ports on another address.
  RNACOS_ENABLE_OPEN_API_AUTH: "false"
  # Web pages cannot reach the nodes through DNS rebinding.
  RNACOS_HTTP_ALLOWED_HOSTS: localhost
  RNACOS_CLUSTER_TOKEN: ${RNACOS_CLUSTER_TOKEN:?set RNACOS_CLUSTER_TOKEN to a secret of your own}

services:
  node1:
    <<: *node
    environment:
      <<: *settings
      RNACOS_RAFT_NODE_ID: 1
      RNACOS_RAFT_NODE_ADDR: node1:9848
    ports: ["127.0.0.1:8848:8848", "127.0.0.1:9848:9848"]
    volumes: ["data1:/data"]
  node2:
    <<: *node
    environment:
      <<: *settings
      RNACOS_RAFT_NODE_ID: 2
      RNACOS_RAFT_NODE_ADDR: node2:9848
      RNACOS_RAFT_JOIN_ADDR: node1:9848
    volumes: ["data2:/data"]
  node3:
    <<: *node
    environment:
      <<: *settings
      RNACOS_RAFT_NODE_ID: 3
      RNACOS_RAFT_NODE_ADDR: node3:9848
      RNACOS_RAFT_JOIN_ADDR: node1:9848
    volumes: ["data3:/data"]

volumes:
  data1:
  data2:
  data3:
