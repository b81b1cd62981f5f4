# Path of the package to install (.deb or .rpm) on the machine that runs Ansible.
wasmatrix_package: ""
# Address on which the node listens, and at which other nodes reach it.
wasmatrix_bind: "{{ ansible_host }}"
# Gossip addresses of a few members. Use the same list on all hosts.
wasmatrix_join: []
# File with the join token, on the machine that runs Ansible.
wasmatrix_join_token: "{{ playbook_dir }}/join-token"
# Number of nodes that create the cluster together.
wasmatrix_bootstrap_expect: 3
# With an e-mail address, the nodes serve HTTPS on all their addresses, with certificates from Let's Encrypt.
wasmatrix_acme_email: ""
# Any other settings from docs/reference/configuration.md.
wasmatrix_settings: {}
# Maximum time to move instances to other nodes before a restart.
wasmatrix_drain_timeout: 5m
