# The chart has the version of the server. docs/operations/kubernetes.md explains how to use it.
apiVersion: v2
name: rnacos
description: A configuration centre and service registry that speaks the protocols of Nacos
type: application
version: 0.10.0
appVersion: 0.10.0
# The pods use a pause before they stop (`preStop.sleep`), which older versions lack.
kubeVersion: ">=1.30.0-0"
keywords: [nacos, configuration, service-discovery]
