package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/validate"
)

// Every command on keys has --db, and so reads THUNDERDB_DB. Those that otherwise cover all
// databases say when one is selected, because the variable may have been set for another command.

const dbFlag = "db"

// database is the value of --db.
type database struct {
	id            namespace.ID
	onCommandLine bool // set only for the commands of inAllDatabases
}

// Set implements pflag.Value.
func (d *database) Set(text string) error {
	id, err := validate.Database(text)
	d.id = id
	return err
}

// String implements pflag.Value.
func (d *database) String() string { return fmt.Sprint(int(d.id)) }

// Type implements pflag.Value.
func (*database) Type() string { return "int" }

// databaseOf returns the database that a command's --db selects, or 0.
func databaseOf(cmd *cobra.Command) int {
	if f := cmd.Flags().Lookup(dbFlag); f != nil {
		return int(f.Value.(*database).id)
	}
	return 0
}

// inAnyDatabase gives a command --db, which newClient applies.
func inAnyDatabase(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Var(new(database), dbFlag, "database number, 0 to 15")
	return cmd
}

// inAllDatabases gives --db to a command that covers all databases by default.
func inAllDatabases(cmd *cobra.Command, usage string) *cobra.Command {
	db := new(database)
	cmd.Flags().Var(db, dbFlag, usage)
	checkArgs := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error { // runs before the environment is read
		db.onCommandLine = cmd.Flags().Changed(dbFlag)
		return checkArgs(cmd, args)
	}
	return cmd
}

func databaseFlag(cmd *cobra.Command) *database { return cmd.Flags().Lookup(dbFlag).Value.(*database) }

// selectedDatabase returns the database that is selected for a command of inAllDatabases, if any.
// THUNDERDB_DB=0 only restates the default of other commands, and selects none.
func selectedDatabase(cmd *cobra.Command) (db int, selected bool) {
	flag := databaseFlag(cmd)
	return int(flag.id), flag.onCommandLine || flag.id != 0
}

// databaseSetting names the flag or variable that has selected the database.
func databaseSetting(cmd *cobra.Command) string {
	if databaseFlag(cmd).onCommandLine {
		return "--db"
	}
	return "THUNDERDB_DB"
}
