FROM node:26-slim AS build
# This example uses the library from this repository. In your own application, install it with npm.
WORKDIR /repository
COPY . .
RUN npm ci && npm run build
WORKDIR /repository/examples/nest-and-angular
RUN npm install && npm run build && npm prune --omit=dev

FROM node:26-slim
WORKDIR /app
COPY --from=build /repository/examples/nest-and-angular .
RUN install -d -o node /data
USER node
CMD ["node", "dist/server/main.js"]
