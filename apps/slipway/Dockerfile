# Slipway's image, which the chart in deploy/helm/slipway runs. Build it on Linux, in the root of a checkout, after `npm ci`:
#   docker build --file apps/slipway/Dockerfile --tag registry.example/team/slipway .

# This base image includes git, which Slipway needs to accept `git push`.
FROM node:24-bookworm
WORKDIR /opt/slipway
COPY package.json ./
COPY node_modules node_modules
COPY dist dist
COPY packages packages
COPY apps/slipway apps/slipway
RUN ["sh", "-ec", "printf '#!/bin/sh\\nexec node /opt/slipway/apps/slipway/src/main.ts \"$@\"\\n' > /usr/local/bin/slipway; chmod +x /usr/local/bin/slipway"]
ENV SLIPWAY_CALLED_AS=slipway SLIPWAY_DATA=/data/slipway SLIPWAY_HOST=0.0.0.0 SLIPWAY_API_HOST=0.0.0.0 HOME=/tmp
USER 65532:65532
EXPOSE 8000 8001 7070
ENTRYPOINT ["slipway"]
CMD ["serve"]
