# rex creates the mesh and stores it in a volume. The workers join with an invitation:
#   docker compose up --detach rex
#   export GREENROOM_JOIN=$(docker compose exec rex greenroom invite --mesh studio --expires 24h)
#   docker compose up --detach --scale worker=3
services:
  rex:
    build: .
    command: greenroom up --mesh studio --name rex --announce /dns4/rex/tcp/4001
    volumes:
      - rex:/var/lib/greenroom
    restart: unless-stopped

  worker:
    build: .
    # The invitation goes through stdin to keep it out of process lists. Peers dial the container's only address.
    command: sh -c 'echo "$$GREENROOM_JOIN" | greenroom join - && exec greenroom up --mesh studio'
    environment:
      - GREENROOM_JOIN
    init: true
    tmpfs:
      - /var/lib/greenroom:mode=0700,uid=1000
    restart: unless-stopped

volumes:
  rex:
