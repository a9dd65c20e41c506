package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/validate"
)

// Every command on keys has --db, and so reads THUNDERDB_DB. One that cannot work in a single
// database refuses it, because it would touch other keys than the user expects.

const dbFlag = "db"

// database is the value of --db.
type database namespace.ID

// Set implements pflag.Value.
func (d *database) Set(text string) error {
	id, err := validate.Database(text)
	*d = database(id)
	return err
}

// String implements pflag.Value.
func (d *database) String() string { return fmt.Sprint(int(*d)) }

// Type implements pflag.Value.
func (*database) Type() string { return "int" }

// databaseOf returns the database that a command's --db selects, or 0.
func databaseOf(cmd *cobra.Command) int {
	if f := cmd.Flags().Lookup(dbFlag); f != nil {
		return int(*f.Value.(*database))
	}
	return 0
}

// inAnyDatabase gives a command --db, which newClient applies.
func inAnyDatabase(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Var(new(database), dbFlag, "database number, 0 to 15")
	return cmd
}

// inDatabaseZero makes a command refuse the other databases.
func inDatabaseZero(cmd *cobra.Command) *cobra.Command {
	return refuseDatabase(cmd, "works only in database 0", func() bool { return databaseOf(cmd) != 0 })
}

// inAllDatabases makes a command refuse to be limited to one. THUNDERDB_DB=0 only restates the default
// of other commands, and is allowed.
func inAllDatabases(cmd *cobra.Command) *cobra.Command {
	var onCommandLine bool
	checkArgs := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error { // runs before the environment is read
		onCommandLine = cmd.Flags().Changed(dbFlag)
		return checkArgs(cmd, args)
	}
	return refuseDatabase(cmd, "covers all databases, and each record names its own", func() bool {
		return onCommandLine || databaseOf(cmd) != 0
	})
}

func refuseDatabase(cmd *cobra.Command, reason string, refused func() bool) *cobra.Command {
	inAnyDatabase(cmd).Flags().Lookup(dbFlag).Hidden = true
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if refused() {
			return errors.New(cmd.Name() + " " + reason + "; remove --db, or unset THUNDERDB_DB")
		}
		return nil
	}
	return cmd
}
