# GO_IMAGE needs only `go` in its PATH. Its default is the toolchain of go.mod.
ARG GO_IMAGE=golang:1.26.8
FROM ${GO_IMAGE} AS build
ENV CGO_ENABLED=0
WORKDIR /src
COPY . .
RUN ["go", "build", "-trimpath", "-ldflags", "-s -w", "-o", "/go-login", "./examples/go-login"]

# The image holds only the static program.
FROM scratch
COPY --from=build /go-login /go-login
USER 65532:65532
ENTRYPOINT ["/go-login"]
