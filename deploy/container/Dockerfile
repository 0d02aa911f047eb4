# Run this in the unpacked archive of a release for Linux:
#   docker build --file deploy/container/Dockerfile --tag caxton .
# The release script passes the stage "debian" as a folder, so it pulls no image and runs no program of the other architecture.

FROM docker.io/library/debian:12-slim AS download
COPY deploy/container/packages.txt deploy/container/system.sh /tmp/
WORKDIR /tmp
RUN apt-get update && xargs apt-get download <packages.txt \
  && for package in *.deb; do dpkg-deb -x "$package" unpacked; done \
  && sh system.sh unpacked /system

FROM scratch AS debian
COPY --from=download /system/ /

FROM scratch
COPY --from=debian /root/ /
COPY --from=debian --chown=65532:0 /volume/ /
COPY . /opt/caxton/
COPY --chmod=755 deploy/container/caxton.sh /usr/bin/caxton
COPY --chmod=755 deploy/container/credentials.sh /usr/bin/caxton-credentials
LABEL org.opencontainers.image.title="Caxton" \
  org.opencontainers.image.description="Application server for durable WebAssembly agents"
ENV PATH=/usr/bin:/bin HOME=/tmp
USER 65532:65532
WORKDIR /data
VOLUME /data
EXPOSE 8080 8476 9090 50051
HEALTHCHECK --interval=10s --timeout=10s --start-period=5m CMD ["caxton", "health"]
# tini reaps orphans, such as the children of a build that was killed. Node.js does not.
ENTRYPOINT ["tini", "--", "caxton"]
CMD ["server"]
