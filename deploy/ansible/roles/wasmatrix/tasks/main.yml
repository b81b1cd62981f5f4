- name: Check the required variables
  ansible.builtin.assert:
    that:
      - wasmatrix_package | length > 0
      - wasmatrix_join | length > 0
    fail_msg: "set wasmatrix_package and wasmatrix_join; see inventory.example.yml"

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ wasmatrix_package }}"
    dest: "/var/cache/{{ wasmatrix_package | basename }}"
    mode: "0644"

- name: Install the package on Debian and Ubuntu
  ansible.builtin.apt:
    deb: "/var/cache/{{ wasmatrix_package | basename }}"
    allow_downgrade: true
  when: wasmatrix_package.endswith(".deb")
  register: wasmatrix_deb

- name: Install the package on other distributions
  ansible.builtin.dnf:
    name: "/var/cache/{{ wasmatrix_package | basename }}"
    disable_gpg_check: true # packages are not signed; verify them with the release's checksums.txt
    allow_downgrade: true
  when: not wasmatrix_package.endswith(".deb")
  register: wasmatrix_rpm

- name: Write the configuration
  ansible.builtin.template:
    src: wasmatrix.yaml.j2
    dest: /etc/wasmatrix/wasmatrix.yaml
    mode: "0644"
    validate: wasmatrix agent --config %s --check-config
  register: wasmatrix_config

- name: Copy the join token
  ansible.builtin.copy:
    src: "{{ wasmatrix_join_token }}"
    dest: /etc/wasmatrix/join-token
    mode: "0600"

- name: List the running services
  ansible.builtin.service_facts:

# systemd considers a node running once it has joined the cluster.
- name: Determine whether the node has joined
  ansible.builtin.set_fact:
    wasmatrix_joined: "{{ (ansible_facts.services['wasmatrix.service'] | default({})).state | default('') == 'running' }}"

# A node that still waits for the others may wait for a wrong address, so it gets the new settings at
# once. Don't wait for each host: the founding nodes become ready only when enough of them are
# running.
- name: Start the node if it is not running
  ansible.builtin.systemd:
    name: wasmatrix
    enabled: true
    state: "{{ 'started' if wasmatrix_joined else 'restarted' }}"
    daemon_reload: true
    no_block: true

# This counts even if the host's clock has been set back since the node started.
- name: Note whether this run has changed a running node
  ansible.builtin.set_fact:
    wasmatrix_changed: "{{ wasmatrix_joined and (wasmatrix_deb is changed or wasmatrix_rpm is changed or wasmatrix_config is changed) }}"

- name: Wait until the node is ready
  ansible.builtin.uri:
    url: "{{ wasmatrix_ready_url }}"
  register: wasmatrix_ready
  until: wasmatrix_ready.status == 200
  retries: 60
  delay: 2
