# Starts a process for each write; sentinel_test.go describes the input and output. The arguments run thunderdb.
thunderdb=("$@")

put_with_CLI() {
  "${thunderdb[@]}" put "cli:$1" 1 --addr "${SENTINELS// /:8080,}:8080"
}

put_with_curl() {
  for host in $SENTINELS; do
    curl -sSf --connect-timeout 1 --max-time 5 -H "ThunderDB-Timeout: 4s" --oauth2-bearer "$TOKEN" \
      -X PUT -d 1 "$host:8080/v1/kv/curl:$1" && return
  done
}

for ((n = 0; ; n++)); do
  "put_with_$E2E_SENTINEL_CLIENT" "job-$n" && echo "job-$n $(date +%s%3N)" >>"$ACKS"
  sleep 0.1
done
