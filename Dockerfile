# The image of scripts/package, built from the source for the builder's processor: docker build -t dunlin:0.5.0 .
FROM debian:12 AS build
WORKDIR /source
COPY scripts/setup scripts/lib.sh scripts/
RUN scripts/setup build packages
COPY . .
RUN scripts/package --output packages && mkdir image root && tar -xf packages/dunlin-image-*.tar -C image \
    && tar -xzf "image/$(jq -r '.[0].Layers[0]' image/manifest.json)" -C root && mkdir empty && mv root/data empty

FROM scratch
COPY --from=build /source/root /
COPY --from=build --chown=10001:10001 /source/empty /
USER 10001:10001
ENV PATH=/bin DUNLIN_CONFIG=/etc/dunlin/dunlin.toml DUNLIN_DATA_DIR=/data
EXPOSE 6379 7101 7201 7301 7401 7501
VOLUME /data
WORKDIR /data
HEALTHCHECK --interval=10s --timeout=3s --start-period=60s --retries=3 CMD ["/bin/kvnode", "--check-health"]
ENTRYPOINT ["/bin/kvnode"]
