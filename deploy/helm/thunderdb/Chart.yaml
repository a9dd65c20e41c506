apiVersion: v2
name: thunderdb
description: A key-value cluster in which any node answers any request
type: application
version: 0.5.0
kubeVersion: ">=1.27.0-0"
