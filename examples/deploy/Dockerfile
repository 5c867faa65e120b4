# An image for your program. The greenroom package includes the command.
FROM node:26-slim
WORKDIR /app
COPY package.json package-lock.json greenroom-*.tgz ./
RUN npm ci --omit=dev
COPY . .
ENV PATH=/app/node_modules/.bin:$PATH \
    XDG_RUNTIME_DIR=/var/lib/greenroom \
    XDG_STATE_HOME=/var/lib/greenroom/state
RUN install -d -m 0700 -o node -g node /var/lib/greenroom
VOLUME /var/lib/greenroom
USER node
EXPOSE 4001
HEALTHCHECK --interval=30s --timeout=15s --start-period=30s CMD ["greenroom", "health", "--mesh", "studio"]
CMD ["greenroom", "up", "--mesh", "studio"]
