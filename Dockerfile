# The image holds only the static binary that `make build` writes to bin/. So no other image
# has to be pulled.
FROM scratch
COPY bin/holdfast /holdfast

# A new volume starts as a copy of this directory, with its owner. So the node can write to
# it without being root. docs is empty here, because .dockerignore excludes its files.
COPY --chown=65532:65532 docs /data
COPY --chown=65532:65532 docs /secret
USER 65532:65532
VOLUME /data

# Flags, and variables that are set for the container, override these. HOLDFAST_IMAGE_LISTEN yields to HOLDFAST_LISTEN,
# and an agent follows it only with protected mode off.
ENV HOLDFAST_DIR=/data HOLDFAST_IMAGE_LISTEN=:6379 HOLDFAST_HTTP=:8080
# There is no /tmp, and an import from a pipe needs a temporary file.
ENV TMPDIR=/data
# The ports for clients, for other nodes and for HTTP.
EXPOSE 6379 16379 8080

# The image has no shell and no curl.
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s --retries=3 CMD ["/holdfast", "health", "127.0.0.1:8080"]
ENTRYPOINT ["/holdfast"]
