package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// Every command on keys has --db, and so reads THUNDERDB_DB. Those that otherwise cover all
// databases say when one is selected, because the variable may have been set for another command.

const dbFlag = "db"

// database is the value of --db.
type database struct {
	id namespace.ID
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

// writesToDatabase is inAnyDatabase for a command that can change keys, and so refuses an empty THUNDERDB_DB.
func writesToDatabase(cmd *cobra.Command) *cobra.Command {
	inAnyDatabase(cmd)
	refuseEmpty(cmd, "use database 0", dbFlag)
	return cmd
}

// inAllDatabases gives --db to a command that covers all databases by default.
func inAllDatabases(cmd *cobra.Command, usage string) *cobra.Command {
	cmd.Flags().Var(new(database), dbFlag, usage)
	return cmd
}

// selectedDatabase returns the database that is selected for a command of inAllDatabases, if any.
// THUNDERDB_DB=0 only restates the default of other commands, and selects none.
func selectedDatabase(cmd *cobra.Command) (db int, selected bool) {
	db = databaseOf(cmd)
	return db, db != 0 || originOf(cmd.Flag(dbFlag)) == fromCommandLine
}

// databaseSetting names the flag or variable that has selected the database.
func databaseSetting(cmd *cobra.Command) string {
	return settingName(cmd.Flag(dbFlag))
}
