x-server: &server
  build: { context: ../.., dockerfile: examples/nest-and-angular/Dockerfile }
  init: true
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:3000/ready').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 5s

x-environment: &environment
  LISTEN_HOST: 0.0.0.0
  GOSSIP_SEEDS: ada:9000,bob:9000,cem:9000
  GOSSIP_KEY: ${GOSSIP_KEY:-}

services:
  ada:
    <<: *server
    environment: { <<: *environment, NODE_NAME: ada }
    ports: ['127.0.0.1:3001:3000']
  bob:
    <<: *server
    environment: { <<: *environment, NODE_NAME: bob }
    ports: ['127.0.0.1:3002:3000']
  cem:
    <<: *server
    environment: { <<: *environment, NODE_NAME: cem }
    ports: ['127.0.0.1:3003:3000']
