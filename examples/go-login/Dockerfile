# GO_IMAGE needs only `go` in its PATH. Its default is RELEASE_GO of the Makefile.
ARG GO_IMAGE=golang:1.27.5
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
