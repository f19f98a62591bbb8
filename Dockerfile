# Apogee's image; docs/operating/containers.md describes it. BASE can be any image with Node 22.18 or newer, npm, sh and bash.
# It needs BuildKit or Podman. If Docker fails to parse the platform below, install buildx or set DOCKER_BUILDKIT=1.
ARG BASE=docker.io/library/node:26-slim

# Apogee has no native code. So this stage runs on the platform of the builder, whatever the platform of the image is.
FROM --platform=$BUILDPLATFORM $BASE AS build
USER 0
WORKDIR /source
COPY . .
# Both secrets are optional: `npmrc` configures npm for a registry or proxy of your own, and `ca` has its certificates.
RUN --mount=type=secret,id=npmrc --mount=type=secret,id=ca \
    if [ -s /run/secrets/npmrc ]; then export npm_config_userconfig=/run/secrets/npmrc; fi \
    && if [ -s /run/secrets/ca ]; then export npm_config_cafile=/run/secrets/ca; fi \
    && npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier --cache /source/.npm \
    && node scripts/image.ts /image \
    && rm -rf node_modules .npm

# This stage runs no command, so `--target minimal` for another platform needs no emulator.
FROM $BASE AS minimal
LABEL org.opencontainers.image.title="Apogee" \
      org.opencontainers.image.description="A message broker cluster that every RocketMQ client can use unchanged" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /image/ /
ENV APOGEE_CONTAINER=true \
    HOME=/home/rocketmq \
    ROCKETMQ_VERSION=5.5.0 \
    ROCKETMQ_HOME=/home/rocketmq/rocketmq-5.5.0 \
    PATH=/home/rocketmq/rocketmq-5.5.0/bin:$PATH
WORKDIR /home/rocketmq/rocketmq-5.5.0/bin
USER 3000:3000
EXPOSE 9876 19876 10909 10911 10912 8080 8081 8082
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s CMD ["/home/rocketmq/rocketmq-5.5.0/bin/apogee-health"]
ENTRYPOINT ["/home/rocketmq/rocketmq-5.5.0/bin/docker-entrypoint.sh"]
CMD []

FROM minimal
USER 0
RUN sh /usr/local/lib/apogee/install-tools.sh
USER 3000:3000
