# The image of a host. It has none of your code, which `greenroom deploy` sends later.
# Build it in a folder with greenroom's tarball. See docs/operations/hosts.md.
FROM node:26-slim
COPY greenroom-*.tgz /tmp/
# With pg, `greenroom entities` can open a PostgreSQL store.
RUN npm install --global /tmp/greenroom-*.tgz pg
# Without this, each new container would link and compile greenroom again.
RUN greenroom warm
RUN install -d -m 0700 -o node -g node /var/lib/greenroom
# Holds the secret, the identity, the code cache, the deployments and their files.
VOLUME /var/lib/greenroom
ENV GREENROOM_MESH=studio
ENV XDG_RUNTIME_DIR=/var/lib/greenroom
ENV XDG_STATE_HOME=/var/lib/greenroom/state
USER node
# Deployed files and shipped actors write to the working directory.
WORKDIR /home/node
# The mesh's port, and the one that you give to `greenroom deploy --port`.
EXPOSE 4001 3000
HEALTHCHECK --interval=30s --timeout=15s --start-period=30s CMD ["greenroom", "health"]
# No shell stands between, so SIGTERM reaches the root.
CMD ["greenroom", "up", "--allow-code", "--tag", "web"]
