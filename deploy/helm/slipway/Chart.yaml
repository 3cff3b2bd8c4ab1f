apiVersion: v2
name: slipway
description: Slipway, its edge replicas and their permissions
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.30.0-0"
