#cloud-config
# Installs and starts a wasmatrix node on first boot. You can use the same user data for all hosts.
# Adapt it first:
#   - the addresses of a few hosts, in `join`
#   - the join token, which `wasmatrix join-token --generate` prints
#   - the version, and the checksum of its package from the release's checksums.txt
write_files:
  - path: /etc/wasmatrix/wasmatrix.yaml
    permissions: "0644"
    content: |
      # Listen on all addresses. Other nodes use the address from which this host reaches them.
      bind: 0.0.0.0
      join: [10.0.0.5, 10.0.0.6, 10.0.0.7]
      bootstrap-expect: 3
      # HTTPS on ports 443 and 80, with certificates from Let's Encrypt for the host names of routes.
      #ingress-acme: me@example.com
  - path: /etc/wasmatrix/join-token
    permissions: "0600"
    content: wmxjoin-voter-...
runcmd:
  - |
    set -e
    version=1.2.3
    sum=0000000000000000000000000000000000000000000000000000000000000000
    deb=/var/cache/wasmatrix.deb
    curl -fsSL -o "$deb" "https://github.com/wasmatrix/wasmatrix/releases/download/v$version/wasmatrix_${version}_$(dpkg --print-architecture).deb"
    echo "$sum  $deb" | sha256sum --check
    dpkg --force-confold --install "$deb"
    # Don't block the boot until the other nodes are up.
    systemctl enable --now --no-block wasmatrix
