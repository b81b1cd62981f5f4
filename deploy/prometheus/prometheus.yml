# Example Prometheus configuration. Replace the addresses of the nodes and of Alertmanager.
#
# Each target is the HTTP port of a node (7402). The alert rules tell clusters apart by the
# `cluster` label.
#
# Prometheus needs two files beside this one. Let only its user read the token:
#
#   wasmatrix token ca >wasmatrix-ca.pem
#   wasmatrix token create -q --name prometheus --role viewer >wasmatrix.token
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - wasmatrix.rules.yml

alerting:
  alertmanagers:
    - static_configs:
        - targets: [127.0.0.1:9093]

scrape_configs:
  - job_name: wasmatrix
    scrape_timeout: 10s
    scheme: https
    tls_config:
      ca_file: wasmatrix-ca.pem
      server_name: wasmatrix
    authorization:
      credentials_file: wasmatrix.token
    static_configs:
      - targets: [10.0.0.1:7402, 10.0.0.2:7402, 10.0.0.3:7402]
        labels:
          cluster: production
