apiVersion: v2
name: dynaring
description: Amazon's Dynamo as a server for Redis clients
type: application
version: 0.16.0
appVersion: 0.16.0
keywords: [redis, dynamo, database]
