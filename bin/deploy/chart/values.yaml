# The book's page "Run on Kubernetes" explains these values.

image:
  # There is no published image. Build bin/deploy/Dockerfile, push it to your registry, and name it here.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of brokers. Change it with `helm upgrade`, which drains a broker before it removes the pod.
replicas: 3

# The number of pods that are controllers, too: 1, 3 or 5. It can't change later, and `replicas` can't be lower.
# With 0, a new cluster gets 3, or 1 if it has fewer than three brokers.
controllers: 0

# Further settings of all brokers, under Kafka's names. Write large numbers in quotes.
settings: {}
# Further variables of all brokers, such as the keys of a bucket: [{secretRef: {name: bucket-keys}}]
envFrom: []

storage:
  size: 20Gi
  # The default is the cluster's default class.
  className: ""

# An existing Secret with the key cluster-secret, and with admin-password if `users.enabled` is true. The password must have
# no quotation mark and no backslash. Its key connect-secret, with 32 or more random characters, is for the Connect workers.
# By default, the chart creates a Secret with random values.
existingSecret: ""

tls:
  # An existing Secret with one certificate for all brokers. If it is set, clients and brokers connect with TLS.
  secret: ""
  # The Secret's key with the private key and the certificates, as PEM.
  keystore: tls-combined.pem
  # The Secret's key with the CA's certificate.
  ca: ca.crt

users:
  # Clients must log in, and may do only what an ACL allows. The super user is admin. Needs `tls.secret`.
  enabled: false

# A service for each broker, for clients outside of Kubernetes.
external:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # The name under which clients reach a broker; {id} stands for its number. With NodePort, the default is the node's address.
  host: ""
  # With NodePort: the port of broker 0. Broker 1 has the next one.
  firstNodePort: 30092
  # {id} in a value stands for the broker's number.
  annotations: {}
  sourceRanges: []
  # Allows these services although clients need no login.
  anonymous: false

console:
  # Serves the console on port 8080 of the service. Otherwise only `kubectl port-forward` reaches it.
  expose: false
  # The rights of a visitor if the cluster has no users: read or write. They apply to the schema registry, too.
  anonymous: ""
  # Further host names under which browsers reach it.
  hosts: []

registry:
  # Serves the schema registry on port 8081 of the service. Otherwise only `kubectl port-forward` reaches it.
  expose: false

sql:
  # Runs SQL servers. Formats with schemas also need `registry.expose`.
  enabled: false
  # Allows them although clients need no login.
  anonymous: false
  # One server is active. The others stand by.
  replicas: 1
  # Further settings, under ksqlDB's names.
  settings: {}
  storageSize: 10Gi
  resources:
    requests:
      cpu: 250m
      memory: 512Mi

connect:
  # Runs Connect workers. Avro also needs `registry.expose`.
  enabled: false
  # Allows them although clients need no login.
  anonymous: false
  # One worker is active. The others stand by.
  replicas: 1
  # An existing Secret with passwords and CA files. Every connector can use its files in /etc/ottla/connect.
  secret: ""
  # Further settings, under Kafka Connect's names.
  settings: {}
  resources:
    requests:
      cpu: 100m
      memory: 256Mi

backup:
  # Creates a CronJob that backs the cluster up.
  enabled: false
  # s3://BUCKET/PREFIX
  place: ""
  schedule: "0 2 * * *"
  # A backup stays if it is one of the last 7 without gaps, or younger than 30 days. With "", all stay.
  keep: 7,30d
  # An existing Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  secret: ""
  # An existing service account with a role for the bucket, instead of keys. Needs s3.instance.role: true in `settings`.
  serviceAccountName: ""
  # The settings of the bucket, such as s3.region and s3.endpoint.
  settings: {}
  # Further options of `ottla backup create`.
  options: []
  # Kubernetes ends a run after so many seconds. The next one continues its work.
  seconds: 82800
  resources:
    requests:
      cpu: 250m
      memory: 256Mi

standby:
  # Creates a Deployment that makes this cluster the standby of another one. It logs in to this cluster as admin.
  enabled: false
  # HOST:PORT of one of the source's brokers, or a list of them.
  source: ""
  # An existing Secret whose key client.properties has the login at the source. All its keys are files in /etc/ottla/source.
  secret: ""
  # Further options of `ottla adopt`.
  options: []
  resources:
    requests:
      cpu: 250m
      memory: 256Mi

monitoring:
  # Creates a ServiceMonitor for the Prometheus Operator.
  serviceMonitor: false
  # Creates a PrometheusRule from this text: --set-file monitoring.rules=bin/deploy/monitoring/alerts.yml
  rules: ""
  # Labels by which your Prometheus selects both.
  labels: {}

stop:
  # A pod waits up to so many seconds before it stops, until all replicas are in sync.
  waitSeconds: 60

drain:
  # The hooks that drain and unregister brokers fail after so many seconds. Give `helm upgrade` a --timeout as long.
  seconds: 3600
  # Adds the hooks even if the chart does not see that the cluster shrinks, as with tools that use `helm template`.
  force: false

# A new pod must be ready for so many seconds before a rolling update goes on.
minReadySeconds: 10

clusterDomain: cluster.local
resources:
  requests:
    cpu: 250m
    memory: 512Mi
podAnnotations: {}
nodeSelector: {}
tolerations: []
# By default, the brokers prefer different nodes.
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]
