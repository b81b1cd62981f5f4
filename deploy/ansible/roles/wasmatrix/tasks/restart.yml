# A node also drains when it stops, but then only for its --drain-timeout. The restart ends
# the drain, so a node that an interrupted run leaves drained is still outdated for the next run.
- name: Move the instances to other nodes
  ansible.builtin.command:
    argv: [wasmatrix, node, drain, --timeout, "{{ wasmatrix_drain_timeout }}", "{{ inventory_hostname }}"]
  changed_when: true

- name: Restart the node and wait until it has joined
  ansible.builtin.systemd:
    name: wasmatrix
    state: restarted
    daemon_reload: true

- name: Wait until the node knows a leader
  ansible.builtin.uri:
    url: "{{ wasmatrix_ready_url }}"
  register: wasmatrix_ready
  until: wasmatrix_ready.status == 200
  retries: 60
  delay: 2

- name: Accept instances again
  ansible.builtin.command:
    argv: [wasmatrix, node, resume, "{{ inventory_hostname }}"]
  changed_when: true
