// Package coordinator runs reads and writes on the replicas of their keys.
package coordinator
