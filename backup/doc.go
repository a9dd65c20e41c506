// Package backup writes full and incremental backups of a cluster to a [Target], which is a
// directory or an S3 bucket, and restores them. docs/operate/backup.md describes the guarantees and format.
//
// A backup holds each key as it was at some moment during the backup, so it includes every write
// acknowledged before it started. [Save] takes a backup, [List] finds backups, [Verify] checks them
// and [Backup.Restore] loads one. A [Schedule] takes them periodically on one elected node.
package backup
