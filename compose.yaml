# One node, built from this checkout: docker compose up
# Its log has the link that sets up the console, at http://127.0.0.1:8848.
services:
  rnacos:
    build:
      context: .
      target: rnacos
      args:
        # For the optimized build, which takes longer: BUILD_PROFILE=release docker compose up --build
        - PROFILE=${BUILD_PROFILE:-trial}
        # Optional, and taken from the environment. See docs/operations/docker.md.
        - RUST_IMAGE=${RUST_IMAGE:-docker.io/library/rust:1.95-slim-bookworm}
        - DEBIAN_MIRROR
        - CARGO_MIRROR
    environment:
      # Applications need no login. Set this to "true" before you publish the ports on another address.
      RNACOS_ENABLE_OPEN_API_AUTH: "false"
      # Web pages cannot reach the node through DNS rebinding.
      RNACOS_HTTP_ALLOWED_HOSTS: localhost
    ports:
      - 127.0.0.1:8848:8848
      - 127.0.0.1:9848:9848
    volumes:
      - data:/data
    read_only: true
    restart: unless-stopped
    stop_grace_period: 30s

volumes:
  data:
