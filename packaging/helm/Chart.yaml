apiVersion: v2
name: dunlin
description: An active-active key-value store that speaks the Redis protocol and gRPC
version: 0.5.0
appVersion: 0.5.0
