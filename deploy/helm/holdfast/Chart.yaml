apiVersion: v2
name: holdfast
description: A Holdfast server with a volume, or a cluster of servers on a shared log
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.30.0-0"
