# Images for the executable that `npm run package` builds in dist/. docs/operations/packaging.md explains how to build and run them.

ARG BASE_IMAGE=debian:12-slim

# Node needs libatomic, which Debian's slim image lacks. This stage only unpacks the package, so that it can also run on another
# architecture than the image's. A base image without apt must include the library.
FROM $BASE_IMAGE AS libraries
ARG TARGETARCH
WORKDIR /libraries
RUN set -e; \
  if command -v apt-get && ! dpkg --status libatomic1 > /dev/null 2>&1; then \
    architecture="${TARGETARCH:-$(dpkg --print-architecture)}"; \
    dpkg --add-architecture "$architecture"; \
    apt-get update; \
    cd /tmp; \
    apt-get download "libatomic1:$architecture"; \
    dpkg --extract libatomic1_*.deb /libraries; \
  fi

FROM $BASE_IMAGE AS program
COPY --from=libraries /libraries /
COPY holdfast /usr/local/bin/holdfast
EXPOSE 8080 9070
# Before the server first responds, it may migrate a large store to a new format. A restart during that time starts the migration over.
HEALTHCHECK --start-period=1h CMD ["holdfast", "health", "--live", "--local"]
ENTRYPOINT ["holdfast"]
CMD ["serve"]

# The image for the test harnesses of Restate's SDKs (docs/reference/restate-test-harnesses.md). Anyone who can reach it has full access.
FROM program AS testing
# A harness may mount a tmpfs here. The mount is owned by root and inherits the mode of this directory.
RUN install --directory --mode=1777 /restate-data
ENV HOLDFAST_RESTATE_ENVIRONMENT=on
ENV HOLDFAST_ADMIN_OPEN=on
ENV HOLDFAST_ADMIN_HTTP2=on
# These use Restate's variable names, so that a harness can override them.
ENV RESTATE_BASE_DIR=/restate-data/holdfast
ENV RESTATE_INGRESS__BIND_ADDRESS=0.0.0.0:8080
ENV RESTATE_ADMIN__BIND_ADDRESS=0.0.0.0:9070
USER 65532:65532

# The last stage is the default build target. This image does not start without HOLDFAST_ADMIN_TOKEN.
FROM program AS server
RUN install --directory --mode=0700 --owner=65532 --group=65532 /data
ENV HOLDFAST_DATA=/data
ENV HOLDFAST_INGRESS_HOST=0.0.0.0
ENV HOLDFAST_ADMIN_HOST=0.0.0.0
VOLUME /data
USER 65532:65532
