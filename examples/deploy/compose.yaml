# Two hosts. alpha founds the mesh, and beta joins it once. See docs/operations/hosts.md.
#   docker compose up --detach --wait alpha
#   docker compose exec -T alpha greenroom invite --uses 1 | docker compose run --rm -T beta greenroom join -
#   docker compose up --detach
# Of two hosts, a crash of the arbiter's stops claims until it has restarted. To avoid that, add a third like beta.
x-host: &host
  build: .
  # The init process passes SIGTERM to the root alone, and reaps processes that a deployment leaves behind.
  init: true
  # At least twice the longest --drain, plus 15 s. A drain is 30 s by default.
  stop_grace_period: 90s
  restart: unless-stopped
  # Variables for every deployment, such as GREENROOM_STORE.
  env_file:
    - path: studio.env
      required: false

services:
  alpha:
    <<: *host
    # A host is known by its name, so that must outlast the container.
    hostname: alpha
    volumes:
      - alpha:/var/lib/greenroom
    ports:
      - '3001:3000'

  beta:
    <<: *host
    hostname: beta
    environment:
      # Finds alpha again when both containers have new addresses.
      GREENROOM_JOIN: alpha:4001
    volumes:
      - beta:/var/lib/greenroom
    ports:
      - '3002:3000'

volumes:
  alpha:
  beta:
