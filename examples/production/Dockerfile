FROM docker.io/library/golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
# Delete the next line if you use a published module instead of a copy.
COPY third_party/holdfast/go.mod third_party/holdfast/
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -o /handlers .

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /handlers /handlers
USER 65532:65532
EXPOSE 9080
ENTRYPOINT ["/handlers"]
