# Succeeds when the node knows a leader. URLs need brackets around IPv6 addresses.
wasmatrix_ready_url: "http://{{ '[' ~ wasmatrix_bind ~ ']' if ':' in wasmatrix_bind else wasmatrix_bind }}:7402/readyz"
# A node that is older than one of these files needs a restart.
wasmatrix_read_at_start:
  - /usr/bin/wasmatrix
  - /etc/wasmatrix/wasmatrix.yaml
wasmatrix_socket: /var/lib/wasmatrix/node.sock
