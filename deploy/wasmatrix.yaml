# Configuration of a wasmatrix node. docs/reference/configuration.md describes all settings.
#
# The commented-out lines show the defaults, or an example if there is no fixed default. Flags and
# environment variables override this file.
#
# Check changes with `wasmatrix agent --config FILE --check-config`, and apply them with `systemctl
# reload wasmatrix` (SIGHUP). Some settings need a restart.

# Identity and cluster. By default, the node creates its own cluster and listens on loopback only. To
# form a cluster of several hosts, set `bind` to the address of this host, `join` to the addresses of
# a few members, and write the join token to /etc/wasmatrix/join-token. You don't have to change them
# after the first start.
#bind: 127.0.0.1
#join: [10.0.0.5, 10.0.0.6, 10.0.0.7]
#join-token: "@/path/of/a/file" # the systemd unit reads /etc/wasmatrix/join-token
#insecure: false
#bootstrap-expect: 0 # 3: wait for three nodes, then create the cluster together
#bootstrap-from: /root/wasmatrix.snapshot # create the cluster with the apps, data and tokens of a snapshot or backup
#bootstrap-to: "2027-01-31T14:05:00Z" # take the backup as it was then
#bootstrap-incomplete: false # true: accept a backup that lacks blobs or keys of that time
#bucket-at: "2027-01-31T14:05:00Z" # read the backup's versioned bucket as it was then
#new-identity: false # true: the restored cluster accepts none of the old nodes, tokens and signed URLs
#backup-key: "@/root/wasmatrix.key" # opens an encrypted snapshot or backup
#s3-endpoint: https://fsn1.your-objectstorage.com # of the backup
#s3-region: fsn1
#cluster-name: wasmatrix # only used by the node that creates the cluster
#name: the-name-of-the-host
#data-dir: /var/lib/wasmatrix
#advertise: 10.0.0.7
#label: {zone: a, disk: ssd}

# Ports.
#gossip-port: 7400
#rpc-port: 7401
#http-port: 7402
#nats-port: 0 # 7403: let NATS clients sign in
#nats-route-port: 7404
#ingress-port: 8080 # HTTP requests to guests; 0 turns it off
#ingress-bind: 10.0.0.7 # default: the value of bind
#ingress-acme: me@example.com # HTTPS on port 443, with certificates from Let's Encrypt
#ingress-acme-ca: https://ca.example.com/acme/directory # another authority
#ingress-acme-eab: "@/etc/wasmatrix/eab" # a file with KEYID:KEY, if that authority requires it
#ingress-acme-allow: [shop.example.com] # names below wildcard routes that get certificates
#ingress-acme-ask: /allowed # or let their guest decide
#ingress-redirect-port: 80 # redirects to HTTPS; closed without ingress-acme
#ingress-former-port: 8080 # a second such port, for URLs from before HTTPS
#ingress-tls: /etc/wasmatrix/tls # HTTPS with NAME.crt and NAME.key
#ingress-trusted-proxy: [10.0.0.9] # keep the X-Forwarded-* headers of these proxies
#ingress-trust-forwarded-host: false # true if they rewrite Host to the name of a route
#ingress-log: off # access log on stdout: common or json

# Limits for the instances on this node.
#max-instances: 10000
#max-memory: 8GiB # what they reserve or use; default: 80% of RAM
#max-cpu: 4000 # sum of their CPU reservations in millicores; default: 1000 per core

# Cluster behavior. Use the same values on all nodes.
#voters: 3
#min-voters: 3
#gossip-profile: lan
#timing-multiplier: 1
#node-loss-grace: 2s
#drain-timeout: 30s

# Mirror the lists of nodes and providers to etcd. Off by default.
#etcd-endpoints: [10.0.0.1:2379, 10.0.0.2:2379]
#etcd-user: wasmatrix
#etcd-password-file: /etc/wasmatrix/etcd-password
#etcd-ca-file: /etc/wasmatrix/etcd-ca.pem
#etcd-cert-file: /etc/wasmatrix/etcd-node.pem
#etcd-key-file: /etc/wasmatrix/etcd-node.key

# Send cluster events to webhooks. Off by default.
#event-webhook: [https://alerts.example.com/wasmatrix]
#event-webhook-secret-file: /etc/wasmatrix/webhook-secret

# How long the logs of apps stay on this host.
#keep-logs: 7d

# Slower guests, which take less address space.
#bounds-checks: false

# Logging to stderr.
#log-level: info
#log-format: text
