{{- if not (has (int .Values.replicas) (list 0 3 4 5 6 7 8 9)) }}
  {{- fail (printf "replicas %v: want 3 to 9, since fewer nodes survive no failure, or 0 to pause the cluster" .Values.replicas) }}
{{- end }}
{{- $name := include "holdfast.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # no node is ready until a quorum runs
  # Lets agents learn a restarted node's address before the next node stops. Before Kubernetes 1.35, a Parallel
  # rollout may ignore it (kubernetes/kubernetes#119234).
  minReadySeconds: 5
  selector:
    matchLabels:
      {{- include "holdfast.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "holdfast.labels" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false # they would look like HOLDFAST_* settings
      {{- /* With --reuse-values, a release of an earlier chart lacks this value. */}}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 240 | int }}
      securityContext:
        {{- with include "holdfast.id" . }}
        fsGroup: {{ . }}
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      priorityClassName: {{ quote .Values.priorityClassName }}
      {{- $peers := dict "matchLabels" (include "holdfast.selector" . | fromYaml) | toJson }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {{ $peers }}}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {{ $peers }}}
            - weight: 50
              podAffinityTerm: {topologyKey: topology.kubernetes.io/zone, labelSelector: {{ $peers }}}
      containers:
        - name: holdfast
          image: {{ include "holdfast.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # A node that waits beside backups prints the commands for this release.
            - {name: HELM_RELEASE, value: {{ quote .Release.Name }}}
            - {name: HELM_NAMESPACE, value: {{ quote .Release.Namespace }}}
            - name: HOLDFAST_REQUIREPASS
              valueFrom: {secretKeyRef: {name: {{ include "holdfast.secret" . | quote }}, key: password}}
            {{- range $flag, $value := include "holdfast.settings" . | fromJson }}
            - name: HOLDFAST_{{ $flag | upper | replace "-" "_" }}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.backup.s3.credentialsSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: bus, containerPort: 16379}
            - {name: http, containerPort: 8080}
          lifecycle: # a rollout deletes a pod whether or not the others are ready
            preStop: {exec: {command: [/holdfast, pre-stop]}}
          startupProbe: # the port opens once the data is loaded
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
            terminationGracePeriodSeconds: 60
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60 # a node that hangs is not worth waiting for
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          securityContext:
            {{- include "holdfast.securityContext" . | nindent 12 }}
          {{- $secrets := dict "tls" .Values.tls.secret "backup-key" .Values.backup.keySecret "secret" (include "holdfast.secret" .) }}
          {{- if eq .Values.backup.keySecret "none" }}{{ $secrets = unset $secrets "backup-key" }}{{ end }}
          {{- if not (include "holdfast.has" (list . "acl-file")) }}{{ $secrets = set $secrets "acl" (print $name "-acl") }}{{ end }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- range $volume, $secret := $secrets }}
            {{- if $secret }}
            - {name: {{ $volume }}, mountPath: /{{ $volume }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- range $volume, $secret := $secrets }}
        {{- if $secret }}
        - {name: {{ $volume }}, secret: {secretName: {{ quote $secret }}, defaultMode: 288}} # 0440
        {{- end }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates: # they are retained: a policy of Delete would also apply to a pause
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
