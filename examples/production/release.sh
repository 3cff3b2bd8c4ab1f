#!/usr/bin/env bash
# The pipeline: tests the handlers, builds and pushes their image, and routes new calls to it.
# After a failure, run it again. Running it for an older version returns to that version.
# Usage: REGISTRY=registry.example/team bash release.sh VERSION [OPTIONS OF deploy-handlers.sh]
set -euo pipefail
cd "$(dirname "$0")"

version=${1:?Pass a version that you never reuse for other code, such as a commit ID.}
image=${REGISTRY:?Set REGISTRY to the prefix of your images.}/shop:$version
shift

go test ./...
docker build --tag "$image" .
docker push "$image"
# In-flight workflows finish on the version that started them, so a release may add or remove steps.
checks=(--strict --keep-in-flight)
if [[ " $* " == *" --no-check "* ]]; then checks=(); fi
bash deploy-handlers.sh deploy shop "$version" "$image" --namespace shop --exec service/holdfast ${checks[@]+"${checks[@]}"} "$@"
