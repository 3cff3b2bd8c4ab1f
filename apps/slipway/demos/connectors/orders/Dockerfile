# Compile the program first, so that no base image has to be pulled: CGO_ENABLED=0 go build -o orders
FROM scratch
COPY orders /orders
ARG PAUSE_URL
RUN ["/orders", "check"]
LABEL slipway.json='{"release": "/orders migrate"}'
ENTRYPOINT ["/orders"]
