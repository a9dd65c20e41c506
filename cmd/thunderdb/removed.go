package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
)

// A node that ignored --redis-cluster or its variable would start, and then fail all its Redis Cluster clients.
const (
	redisClusterFlag     = "redis-cluster"
	redisClusterVariable = envPrefix + "REDIS_CLUSTER"
)

// servesRedisCluster reports whether cmd has the flag that replaces --redis-cluster.
func servesRedisCluster(cmd *cobra.Command) bool {
	return cmd.Flags().Lookup("redis-cluster-addr") != nil
}

// checkRemovedEnv refuses the variable of --redis-cluster, unless it is empty.
func checkRemovedEnv(cmd *cobra.Command) error {
	if servesRedisCluster(cmd) && os.Getenv(redisClusterVariable) != "" {
		return redisClusterError(redisClusterVariable)
	}
	return nil
}

func redisClusterError(setting string) error {
	return fmt.Errorf("%s is no longer supported: remove it, and serve Redis Cluster clients on their own port "+
		"with --redis-cluster-addr HOST:PORT or THUNDERDB_REDIS_CLUSTER_ADDR", setting)
}
