apiVersion: v1
kind: Service
metadata: {name: dynaring}
spec:
  clusterIP: None
  publishNotReadyAddresses: true   # nodes find each other before they are ready
  selector: {app: dynaring}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: dynaring}
spec:
  serviceName: dynaring
  replicas: 3
  podManagementPolicy: Parallel    # pods that were lost together come back together
  selector: {matchLabels: {app: dynaring}}
  template:
    metadata: {labels: {app: dynaring}}
    spec:
      terminationGracePeriodSeconds: 60
      containers:
      - name: dynaring
        image: IMAGE               # your image, with dynaring in its PATH
        command: [dynaring, serve]
        env:
        - {name: DOMAIN, value: dynaring.default.svc.cluster.local}
        - {name: DYNARING_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: DYNARING_ADDR, value: "0.0.0.0:6379"}
        - {name: DYNARING_ADVERTISE_HOST, value: $(DYNARING_NAME).$(DOMAIN)}
        - {name: DYNARING_JOIN, value: "dynaring-0.$(DOMAIN):7379,dynaring-1.$(DOMAIN):7379,dynaring-2.$(DOMAIN):7379"}
        - {name: DYNARING_DATA_DIR, value: /data/node}
        envFrom: [{secretRef: {name: dynaring}}]
        readinessProbe: {httpGet: {path: /ready, port: 8379}, periodSeconds: 2}
        livenessProbe: {httpGet: {path: /health, port: 8379}, failureThreshold: 10}
        startupProbe: {httpGet: {path: /health, port: 8379}, failureThreshold: 360}   # log replay after a crash
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
