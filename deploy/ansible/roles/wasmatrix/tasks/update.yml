# The host tells whether its node is outdated, so a run also finishes the work of an interrupted one.
# A node creates its socket when it starts.
- name: Find out when the node has started
  ansible.builtin.stat:
    path: "{{ wasmatrix_socket }}"
  register: wasmatrix_started

- name: Find out when the program and the configuration were installed
  ansible.builtin.stat:
    path: "{{ item }}"
    get_checksum: false
  loop: "{{ wasmatrix_read_at_start }}"
  register: wasmatrix_installed

# A package sets the mtime of its files to that of its build, so only the ctime tells.
- name: Restart the node if it is older than these files
  ansible.builtin.include_tasks: restart.yml
  when: >-
    wasmatrix_changed | default(false) or not wasmatrix_started.stat.exists or
    wasmatrix_installed.results | map(attribute='stat.ctime') | max >= wasmatrix_started.stat.mtime
