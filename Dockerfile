# Builds the images from source, for the architecture of this machine. Needs BuildKit. See docs/operations/docker.md.
#   docker build -t rnacos .
#   docker build -t rnacos:0.10.0-nacos --target nacos .

# Any Debian image with this version of Rust.
ARG RUST_IMAGE=docker.io/library/rust:1.95-slim-bookworm

FROM ${RUST_IMAGE} AS build
# Replaces http://deb.debian.org.
ARG DEBIAN_MIRROR
RUN if [ -n "$DEBIAN_MIRROR" ]; then \
      find /etc/apt/sources.list* -type f -exec sed -i "s|http://deb.debian.org|${DEBIAN_MIRROR%/}|" {} +; \
    fi && \
    apt-get update && \
    apt-get install -y --no-install-recommends binutils gcc libc6-dev make python3
# Replaces the index of crates.io, such as sparse+https://HOST/index/.
ARG CARGO_MIRROR
RUN if [ -n "$CARGO_MIRROR" ]; then \
      mkdir -p /.cargo && \
      printf 'source.crates-io.replace-with = "mirror"\nsource.mirror.registry = "%s"\n' "$CARGO_MIRROR" > /.cargo/config.toml; \
    fi
WORKDIR /source
COPY . .
ARG PROFILE=release
# Cargo compares modification times, and the cache may come from a checkout with newer files.
RUN --mount=type=cache,id=rnacos-build,target=/cache,sharing=locked \
    export CARGO_HOME=/cache/cargo CARGO_TARGET_DIR=/cache/target && \
    find . -type f -exec touch {} + && \
    cargo build --locked --profile "$PROFILE" --features mysql,sqlite --bin rnacos && \
    install -D "/cache/target/$PROFILE/rnacos" target/packaging/rnacos && \
    python3 -B packaging/licences.py "$(rustc --print host-tuple)" > target/packaging/THIRD-PARTY.txt
RUN bash packaging/container/rootfs target/packaging/rnacos

FROM build AS build-nacos
RUN bash packaging/container/rootfs-nacos

# packaging/container/image.py reads the settings of the released images from the following stages.
# RNACOS_CONTAINER_IMAGE tells the server that it cannot be a local node: published ports do not reach its loopback.

# Replaces nacos/nacos-server. Like that image, it runs as root, and has a shell and curl for health checks.
# It declares no volume: an anonymous one would hide that the data is lost when the container is recreated.
FROM scratch AS nacos
COPY --from=build-nacos /source/target/packaging/nacos/rootfs/ /
ENV PATH=/usr/bin RNACOS_CONTAINER_IMAGE=true RNACOS_NACOS_COMPAT=true RNACOS_REQUIRE_VOLUME=true
WORKDIR /home/nacos
EXPOSE 8848 9848 8080
HEALTHCHECK --interval=10s --start-period=300s CMD ["/usr/bin/rnacos", "health"]
ENTRYPOINT ["/usr/bin/rnacos"]

# Only the server, the C library, CA certificates and an unprivileged user.
FROM scratch AS rnacos
COPY --from=build /source/target/packaging/rootfs/ /
USER 65532:65532
ENV PATH=/usr/bin RNACOS_CONTAINER_IMAGE=true RNACOS_DATA_DIR=/data TMPDIR=/data
VOLUME /data
EXPOSE 8848 9848 10848
HEALTHCHECK --interval=10s --start-period=60s CMD ["/usr/bin/rnacos", "health"]
ENTRYPOINT ["/usr/bin/rnacos"]
