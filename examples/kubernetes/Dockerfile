# The image of a service with an embedded peer. See docs/guides/kubernetes.md.
FROM node:26-slim
WORKDIR /app
COPY package*.json greenroom-*.tgz ./
RUN npm ci --omit=dev
# Without this, each new container would link and compile greenroom again.
RUN node_modules/.bin/greenroom warm
COPY main.ts ./
# The root file system can then be read-only, with a volume at /tmp.
ENV XDG_STATE_HOME=/tmp/state
USER node
# No shell or npm stands between, so SIGTERM reaches the service.
CMD ["node", "main.ts"]
