FROM docker.io/library/golang:1.27 AS build
WORKDIR /src
COPY go.mod main.go ./
RUN CGO_ENABLED=0 go build -trimpath -o /region .

FROM scratch
COPY --from=build /region /region
USER 65532:65532
ENTRYPOINT ["/region"]
