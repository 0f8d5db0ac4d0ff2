# Builds the image of `make dist` with nothing but a container engine:
#
#   docker build -t dynaring:0.16.0 .
#
# cmd/internal/tools/dist/image explains each setting, and tests that this file agrees with it.

FROM golang:1.27 AS build
WORKDIR /src
COPY . .
RUN go -C cmd/internal/tools/dist run . -root /src -platforms linux/$(go env GOARCH) -rootfs /rootfs

FROM scratch
COPY --from=build /rootfs /
USER 65532:65532
WORKDIR /var/lib/dynaring
VOLUME /var/lib/dynaring
ENV PATH=/usr/bin \
    DYNARING_ADDR=0.0.0.0:6379 \
    DYNARING_HTTP_ADDR=0.0.0.0:8379 \
    DYNARING_DATA_DIR=/var/lib/dynaring/data
EXPOSE 6379/tcp 8379/tcp 9379/tcp
ENTRYPOINT ["/usr/bin/dynaring"]
CMD ["serve"]
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=10m --retries=3 \
    CMD ["/usr/bin/dynaring", "probe"]
LABEL org.opencontainers.image.title="dynaring" \
      org.opencontainers.image.description="Amazon's Dynamo as a server that any Redis client can use" \
      org.opencontainers.image.version="0.16.0" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.source="https://github.com/dynaring/dynaring"
