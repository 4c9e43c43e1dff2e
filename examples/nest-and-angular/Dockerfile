FROM node:22-slim AS build
# The example uses the library of this repository. Your application installs it with npm instead.
WORKDIR /repository
COPY . .
RUN npm ci && npm run build
WORKDIR /repository/examples/nest-and-angular
RUN npm install && npm run build && npm prune --omit=dev

FROM node:22-slim
WORKDIR /app
COPY --from=build /repository/examples/nest-and-angular .
RUN install -d -o node /data
USER node
CMD ["node", "dist/server/main.js"]
