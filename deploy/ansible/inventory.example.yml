wasmatrix:
  vars:
    # The first three hosts are enough, even if you add more hosts later.
    wasmatrix_join: [10.0.0.5, 10.0.0.6, 10.0.0.7]
    # HTTPS for the host names of routes:
    # wasmatrix_acme_email: me@example.com
  hosts:
    host-5: {ansible_host: 10.0.0.5}
    host-6: {ansible_host: 10.0.0.6}
    host-7:
      ansible_host: 10.0.0.7
      wasmatrix_settings:
        label: {disk: ssd}
