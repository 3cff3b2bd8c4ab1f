# Compile the program first, so that no base image has to be pulled: CGO_ENABLED=0 go build -o shop main.go
FROM scratch
COPY shop /shop
COPY version /version
LABEL slipway.json='{"release": "/shop migrate"}'
USER 65532
EXPOSE 8080
ENTRYPOINT ["/shop"]
