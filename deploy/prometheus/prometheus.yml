# Example scrape configuration. Use a separate job for each cluster, with "thunderdb" in
# its name.
rule_files: [thunderdb.rules.yml]

scrape_configs:
  - job_name: thunderdb
    scrape_interval: 15s
    static_configs:
      - targets: ["10.0.0.1:8080", "10.0.0.2:8080", "10.0.0.3:8080"]
    # If the cluster requires a token, use one with only the "metrics" permission.
    authorization: {credentials_file: /etc/prometheus/thunderdb.token}
    # With TLS (add cert_file and key_file for mTLS):
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/thunderdb-ca.crt}
