# GO_IMAGE needs only `go` in its PATH. Its default is RELEASE_GO of the Makefile.
ARG GO_IMAGE=golang:1.27.5
FROM ${GO_IMAGE} AS build
ENV CGO_ENABLED=0
# This makes the directory that the volumes begin with.
WORKDIR /empty
WORKDIR /src
COPY . .
RUN ["go", "build", "-trimpath", "-ldflags", "-s -w", "-o", "/holdfast", "./cmd/node"]

# The image holds only the static program.
FROM scratch
COPY --from=build /holdfast /holdfast

# A new volume starts as a copy of this directory, with its owner. So the node can write to
# it without being root.
COPY --from=build --chown=65532:65532 /empty /data
COPY --from=build --chown=65532:65532 /empty /secret
USER 65532:65532
VOLUME /data

# Flags, and variables that are set for the container, override these. HOLDFAST_IMAGE_LISTEN yields to HOLDFAST_LISTEN,
# and an agent follows it only with protected mode off. It also tells the program that it runs in this image, where
# local-users defaults to all, because the container is the boundary.
ENV HOLDFAST_DIR=/data HOLDFAST_IMAGE_LISTEN=:6379 HOLDFAST_HTTP=:8080
# There is no /tmp, and an import from a pipe needs a temporary file.
ENV TMPDIR=/data
# The ports for clients, for other nodes and for HTTP.
EXPOSE 6379 16379 8080

# The image has no shell and no curl.
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s --retries=3 CMD ["/holdfast", "health", "127.0.0.1:8080"]
ENTRYPOINT ["/holdfast"]
