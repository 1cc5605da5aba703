# Three nodes on one machine, to try a cluster, from the image `rnacos`: docker compose -f packaging/container/compose.yaml up
# The console and the API: http://127.0.0.1:8848
x-node: &node
  image: rnacos
  read_only: true
  restart: unless-stopped
  stop_grace_period: 30s

services:
  node1:
    <<: *node
    environment:
      RNACOS_RAFT_NODE_ID: 1
      RNACOS_RAFT_NODE_ADDR: node1:9848
      RNACOS_CLUSTER_TOKEN: ${RNACOS_CLUSTER_TOKEN:?set RNACOS_CLUSTER_TOKEN to a secret of your own}
    ports: ["127.0.0.1:8848:8848", "127.0.0.1:9848:9848"]
    volumes: ["data1:/data"]
  node2:
    <<: *node
    environment:
      RNACOS_RAFT_NODE_ID: 2
      RNACOS_RAFT_NODE_ADDR: node2:9848
      RNACOS_RAFT_JOIN_ADDR: node1:9848
      RNACOS_CLUSTER_TOKEN: ${RNACOS_CLUSTER_TOKEN:?}
    volumes: ["data2:/data"]
  node3:
    <<: *node
    environment:
      RNACOS_RAFT_NODE_ID: 3
      RNACOS_RAFT_NODE_ADDR: node3:9848
      RNACOS_RAFT_JOIN_ADDR: node1:9848
      RNACOS_CLUSTER_TOKEN: ${RNACOS_CLUSTER_TOKEN:?}
    volumes: ["data3:/data"]

volumes:
  data1:
  data2:
  data3:
