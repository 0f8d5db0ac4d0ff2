# A Prometheus configuration that watches one dynaring cluster. As it stands, it fits the three
# nodes of `dynaring local`:
#
#   prometheus --config.file=prometheus.yml --storage.tsdb.path=/tmp/prometheus
#
# For an existing Prometheus, copy the entries of rule_files and scrape_configs.

global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Any job name will do. With a job for each cluster, alerts carry the cluster's name.
  - job_name: dynaring
    static_configs:
      # Every node, never a load balancer. The HTTP port is the clients' port plus 2000.
      - targets: ["127.0.0.1:9001", "127.0.0.1:9002", "127.0.0.1:9003"]

    # With --http-auth, after ACL SETUSER prometheus on >PASSWORD +info:
    # basic_auth: {username: prometheus, password_file: password.txt}
    # If the nodes have TLS ports as well:
    # scheme: https
    # tls_config: {ca_file: ca.crt, cert_file: app.crt, key_file: app.key}
