# Scrapes the cluster of docs/operate/deploy.md, which has TLS and tokens. Use a separate
# job for each cluster, with "thunderdb" in its name. Paths are relative to this file.
rule_files: [thunderdb.rules.yml]

scrape_configs:
  - job_name: thunderdb
    # Select the same interval on the Grafana dashboard, which starts at 1m.
    scrape_interval: 15s
    static_configs:
      - targets: ["10.0.0.1:8080", "10.0.0.2:8080", "10.0.0.3:8080"]
    # docs/operate/monitor.md creates this token. Without tokens, delete the next line.
    authorization: {credentials_file: thunderdb.token}
    # For mTLS, add cert_file and key_file. Without TLS, delete the next two lines.
    scheme: https
    tls_config: {ca_file: ca.crt}
