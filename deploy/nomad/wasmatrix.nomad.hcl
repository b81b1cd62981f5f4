# Runs a wasmatrix node on every Linux client of a Nomad cluster, in the host network.
#
#   nomad var put nomad/jobs/wasmatrix join_token="$(wasmatrix join-token --generate)"
#   nomad job run deploy/nomad/wasmatrix.nomad.hcl
#
# The nodes find each other through Nomad's service discovery, without Consul. The first `expect`
# nodes create the cluster together. The clients need the wasmatrix binary at `binary`, and the
# raw_exec driver, because a node stores its data on the host.

variable "binary" {
  description = "Path of the wasmatrix binary on each client."
  type        = string
  default     = "/usr/local/bin/wasmatrix"
}

variable "expect" {
  description = "Number of nodes that create the cluster together."
  type        = number
  default     = 3
}

variable "data_dir" {
  description = "Data directory on the host. It must be outside the allocation, to survive it."
  type        = string
  default     = "/var/lib/wasmatrix"
}

variable "memory" {
  description = "Memory of each node with its guests and compilers, in MiB. The default fits a host with 1 GB."
  type        = number
  default     = 900
}

variable "port" {
  description = "Port on which each node serves the apps, unless acme_email is set."
  type        = number
  default     = 8080
}

variable "acme_email" {
  description = "Turns on HTTPS for apps on the ports 443 and 80, with this contact for the certificate authority."
  type        = string
  default     = ""
}

variable "args" {
  description = "Further flags of `wasmatrix agent`."
  type        = list(string)
  default     = []
}

variable "datacenters" {
  description = "Datacenters in which to run nodes."
  type        = list(string)
  default     = ["*"]
}

job "wasmatrix" {
  type        = "system"
  datacenters = var.datacenters

  constraint {
    attribute = "${attr.kernel.name}"
    value     = "linux"
  }

  # Update one node at a time to keep the quorum. Nomad 1.11 and later wait until the node is ready;
  # older versions only wait for `stagger`.
  update {
    max_parallel     = 1
    stagger          = "1m"
    health_check     = "checks"
    min_healthy_time = "10s"
    healthy_deadline = "5m"
  }

  group "node" {
    network {
      mode = "host"
      port "gossip" { static = 7400 }
      port "rpc" { static = 7401 }
      port "http" { static = 7402 }
      port "routes" { static = 7404 }
      port "apps" { static = var.acme_email == "" ? var.port : 443 }
      port "redirect" { static = var.acme_email == "" ? 0 : 80 } # 0 reserves any free port
    }

    # A client that misses heartbeats may only be cut off from Nomad's servers. By default, Nomad stops
    # its node when it returns, and so may stop all voters at once. The cluster replaces lost hosts itself.
    disconnect {
      lost_after = "24h"
      replace    = false
      reconcile  = "keep_original"
    }

    # Restart before the cluster moves the node's instances, and never give up: the cause is often
    # another host that is down.
    restart {
      attempts = 10
      interval = "1m"
      delay    = "1s"
      mode     = "delay"
    }

    # Nomad registers services before it starts tasks, so a starting node finds itself and all
    # earlier nodes.
    service {
      name     = "wasmatrix-gossip"
      provider = "nomad"
      port     = "gossip"

      check {
        type     = "tcp"
        interval = "10s"
        timeout  = "2s"
      }
    }

    service {
      name     = "wasmatrix"
      provider = "nomad"
      port     = "http"

      check {
        name     = "knows a leader"
        type     = "http"
        path     = "/readyz"
        interval = "5s"
        timeout  = "2s"
      }
    }

    # For a load balancer. Any node that is ready passes requests on to the apps.
    service {
      name     = "wasmatrix-apps"
      provider = "nomad"
      port     = "apps"

      check {
        name     = "is ready"
        type     = "http"
        port     = "http"
        path     = "/readyz"
        interval = "5s"
        timeout  = "2s"
      }
    }

    task "agent" {
      driver = "raw_exec"

      # A graceful shutdown takes up to --drain-timeout. Nomad clients kill a task after their
      # max_kill_timeout, 30 s by default.
      kill_signal  = "SIGTERM"
      kill_timeout = "30s"

      config {
        command = var.binary
        args = concat([
          "agent",
          "--name", "${node.unique.name}",
          "--bind", "${NOMAD_IP_rpc}",
          "--data-dir", var.data_dir,
          "--bootstrap-expect", "${var.expect}",
          "--drain-timeout", "25s",
          # The usual share. Not every client enforces the limit below in a cgroup that the node can see.
          "--max-memory", "${floor(var.memory * 0.8)}MiB",
          ],
          # No flag for the default, because it would override the host's configuration file.
          var.acme_email == "" && var.port != 8080 ? ["--ingress-port", "${var.port}"] : [],
          var.acme_email == "" ? [] : ["--ingress-acme", var.acme_email],
        var.args)
      }

      # Changes to this list don't require a restart: a node can join through any member, and then
      # remembers all others.
      template {
        destination = "secrets/join.env"
        env         = true
        change_mode = "noop"
        data        = <<-EOT
          WASMATRIX_JOIN_TOKEN={{ with nomadVar "nomad/jobs/wasmatrix" }}{{ .join_token }}{{ end }}
          WASMATRIX_JOIN={{ range $i, $node := nomadService "wasmatrix-gossip" }}{{ if $i }},{{ end }}{{ $node.Address }}{{ end }}
        EOT
      }

      resources {
        cpu    = 500
        memory = var.memory
      }
    }
  }
}
