# Builds a minimal image from source. It contains only the binary, its licenses, CA certificates
# and a data directory.
#
#   docker build -f deploy/container/Dockerfile -t wasmatrix .
#   docker run --network host -v wasmatrix:/var/lib/wasmatrix wasmatrix \
#     agent --bind 10.0.0.7 --join 10.0.0.5 --join-token TOKEN
#
# Use the host network: other nodes must reach this node's ports at its own address.
FROM golang:1.27 AS build
# These download the engine for JavaScript and its compiler.
RUN apt-get update && apt-get install -y --no-install-recommends cargo npm
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION=container
ARG COMMIT=unknown
RUN make engine \
 && CGO_ENABLED=0 go build -trimpath -modfile=bin/.patched/go.mod -tags urfave_cli_no_docs,grpcnotrace -ldflags "-s -w -X main.version=${VERSION} -X main.commit=${COMMIT}" -o /image/wasmatrix . \
 && make notices && cp LICENSE bin/THIRD_PARTY_NOTICES /image \
 && mkdir -m 0700 -p /image/data

FROM scratch
COPY --from=build /image/wasmatrix /wasmatrix
COPY --from=build /image/LICENSE /LICENSE
COPY --from=build /image/THIRD_PARTY_NOTICES /THIRD_PARTY_NOTICES
# CA certificates for connections to the ACME authority, etcd, webhooks and HTTP providers.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# New volumes inherit the owner and mode of this directory.
COPY --from=build --chown=65532:65532 /image/data /var/lib/wasmatrix
# Numeric ids, because the image has no /etc/passwd.
USER 65532:65532
ENV WASMATRIX_DATA_DIR=/var/lib/wasmatrix
VOLUME /var/lib/wasmatrix
EXPOSE 80/tcp 443/tcp 7400/tcp 7400/udp 7401/tcp 7402/tcp 7403/tcp 7404/tcp
# A graceful shutdown takes up to --drain-timeout (30 s), so use `docker stop --time 45`.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["/wasmatrix", "status", "--alive", "--timeout", "3s"]
ENTRYPOINT ["/wasmatrix"]
CMD ["agent"]
