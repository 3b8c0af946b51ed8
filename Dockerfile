# Builds an image from a checkout: docker build -t kalamdb .
# It has the layout of the released image, which packaging/dist/image.go writes without Docker.
FROM docker.io/library/golang:1.27 AS build
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    make build
WORKDIR /image
RUN install -D -t usr/bin /src/bin/kalamdb-server /src/bin/kalam && \
    install -D -m 644 -t etc/ssl/certs /etc/ssl/certs/ca-certificates.crt && \
    install -D -m 644 /src/LICENSE usr/share/doc/kalamdb/copyright && \
    install -d -m 1777 tmp && \
    install -d -m 750 -o 65532 -g 65532 var/lib/kalamdb && \
    printf 'root:x:0:0:root:/:\nkalamdb:x:65532:65532:kalamdb:/:\n' > etc/passwd && \
    printf 'root:x:0:\nkalamdb:x:65532:\n' > etc/group

FROM scratch
COPY --from=build /image /
ENV PATH=/usr/bin KALAMDB_SERVER_HOST=0.0.0.0 KALAMDB_STORAGE_DATA_DIR=/var/lib/kalamdb
USER 65532:65532
WORKDIR /var/lib/kalamdb
VOLUME /var/lib/kalamdb
EXPOSE 8080/tcp
ENTRYPOINT ["/usr/bin/kalamdb-server"]
