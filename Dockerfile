FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# --build-arg VERSION=… overrides the version that .ci/version finds.
ARG VERSION
# A copy of the source may have Windows line ends, with which the scripts would not run.
RUN sed -i 's/\r$//' .ci/version .ci/licenses \
 && version=${VERSION:-$(.ci/version)} \
 && CGO_ENABLED=0 go build -trimpath -gcflags=all=-dwarf=false -buildvcs=false -o /out/thunderdb \
    -ldflags="-s -w -X github.com/thunderdb/thunderdb/server.linkedVersion=$version" ./cmd/thunderdb \
 && .ci/licenses >/out/LICENSES \
 && mkdir /out/data /out/tmp /out/root \
 && ln -s data /out/root/thunderdb-data

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/thunderdb /out/LICENSES /
# Without a disk store, exports keep their temporary files in /tmp.
COPY --from=build --chown=65532:65532 /out/tmp /tmp
# A named volume that is mounted here takes over this owner.
COPY --from=build --chown=65532:65532 /out/data /data
# The link puts the default store into the volume. Other relative paths still start at /.
COPY --from=build /out/root /
VOLUME /data
USER 65532:65532
EXPOSE 8080 7946 7946/udp 7947
# Others than the container itself reach these addresses, so a token is needed:
#   docker run -e THUNDERDB_TOKEN=… -p 127.0.0.1:8080:8080 -v thunderdb:/data thunderdb
ENTRYPOINT ["/thunderdb"]
CMD ["serve", "--http", "0.0.0.0:8080", "--gossip", "0.0.0.0:7946", "--peer", "0.0.0.0:7947"]
