# Ottla's container image. Build it in the root of the repository:
#
#   docker build --file bin/deploy/Dockerfile --tag ottla .
#
# The script `image/assemble` makes all its files. The lane `packages` calls the same script, and reads the last stage of this file.

FROM docker.io/library/rust:1.95.0-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends busybox
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/source/target \
    cargo build --profile dist --locked -p ottla && bin/deploy/image/assemble target/dist/ottla /image

FROM scratch
LABEL org.opencontainers.image.title="Ottla"
LABEL org.opencontainers.image.description="A Kafka-compatible event log"
COPY --from=build /image /
ENV PATH=/usr/bin:/opt/kafka/bin
USER 1000:1000
WORKDIR /tmp
VOLUME /var/lib/ottla
EXPOSE 9092 8081 8083 8088
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m CMD ["/usr/lib/ottla/ready"]
# No ENTRYPOINT: Testcontainers replaces only the command.
CMD ["/etc/kafka/docker/run"]
