package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newTxnCommand() *cobra.Command {
	return &cobra.Command{
		Use:        "txn [FILE]",
		SuggestFor: []string{"transaction", "multi"},
		Short:      "Run an atomic transaction and print its result as JSON",
		Long: `Txn reads a transaction in JSON from FILE, or from standard input if FILE is - or missing.
If all conditions in "if" hold, the operations in "then" run. Otherwise those in "else" run,
and the exit code is 8. If an operation fails, nothing is changed. See docs/use/http.md.`,
		Example: `  thunderdb txn transfer.json
  echo '{"if":[{"key":"a","at_least":5}],
         "then":[{"op":"add","key":"a","by":-5}]}' | thunderdb txn
  echo '{"then":[{"op":"delete","prefix":"old/"},
                 {"op":"list","prefix":"new/"}]}' | thunderdb txn`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				doc, err := readTxn(cmd.InOrStdin(), args)
				if err != nil {
					return fmt.Errorf("read the transaction: %w", err)
				}
				if err := checkTxn(cmd.Context(), c, doc); err != nil {
					return err
				}
				result, err := c.TxnJSON(cmd.Context(), doc)
				if err != nil {
					return err
				}
				out := json.NewEncoder(cmd.OutOrStdout())
				out.SetEscapeHTML(false)
				if err := out.Encode(result); err != nil || result.Succeeded {
					return err
				}
				return exitCode(exitConditionFailed)
			})
		},
	}
}

func readTxn(stdin io.Reader, args []string) ([]byte, error) {
	if meansStdin(args) {
		return io.ReadAll(stdin)
	}
	return os.ReadFile(args[0])
}
