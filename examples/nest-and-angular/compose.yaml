x-process: &process
  build: { context: ../.., dockerfile: examples/nest-and-angular/Dockerfile }
  init: true
  volumes: ['data:/data']
  stop_grace_period: 15s
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:3000/ready').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 5s

x-environment: &environment
  LISTEN_HOST: 0.0.0.0
  GOSSIP_SEEDS: web-1:7820,web-2:7820,worker-1:7820,worker-2:7820
  GOSSIP_KEY: ${GOSSIP_KEY:?put a key in .env, as README.md shows}
  SQLITE_FILE: /data/chat.db

volumes:
  data:

services:
  web-1:
    <<: *process
    environment: { <<: *environment, NODE_NAME: web-1, ROLE: web }
    ports: ['127.0.0.1:3001:3000']
  web-2:
    <<: *process
    environment: { <<: *environment, NODE_NAME: web-2, ROLE: web }
    ports: ['127.0.0.1:3002:3000']
  worker-1:
    <<: *process
    environment: { <<: *environment, NODE_NAME: worker-1, ROLE: worker }
  worker-2:
    <<: *process
    environment: { <<: *environment, NODE_NAME: worker-2, ROLE: worker }
