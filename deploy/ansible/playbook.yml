# Installs wasmatrix on all hosts in the group `wasmatrix`. Run it again to upgrade, downgrade or
# reconfigure them, or to finish an interrupted run: it then restarts one node at a time.
#
#   wasmatrix join-token --generate > join-token    # once; keep it secret
#   ansible-playbook -i inventory.yml -e wasmatrix_package=wasmatrix_1.2.3_amd64.deb playbook.yml
#
# See inventory.example.yml for an inventory.
- name: Install, configure and start wasmatrix on all hosts
  hosts: wasmatrix
  become: true
  any_errors_fatal: true # restart no further node while one is down
  roles:
    - wasmatrix

- name: Restart outdated nodes one at a time
  hosts: wasmatrix
  become: true
  serial: 1
  any_errors_fatal: true # stop if a node doesn't come back
  tasks:
    - name: Update the node
      ansible.builtin.include_role:
        name: wasmatrix
        tasks_from: update
