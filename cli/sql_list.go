package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/sqlshell"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func listDatabases(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context); err != nil {
		return err
	}
	deleted := c.Bool("deleted")
	resp, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{Deleted: deleted})
	if err == nil && c.IsSet("provider") {
		err = database.CheckReplicated(ctx, c)
	}
	if err != nil {
		return err
	}
	all := api.FromDatabases(slices.DeleteFunc(resp.GetDatabases(), func(d *pb.Database) bool {
		return c.IsSet("provider") && d.GetProviderId() != c.String("provider")
	}))
	switch {
	case c.IO.JSON:
		return output.JSON(c.IO.Out, all)
	case sqlshell.WantsCSV(c):
		return listAsCSV(c, all)
	}
	columns := []output.Column{
		{Heading: "NAME"}, {Heading: "PROVIDER"}, {Heading: "SIZE"}, {Heading: "TRANSACTIONS"}, {Heading: "HISTORY"},
	}
	if deleted {
		columns[3].Heading = "DELETED"
	}
	var rows [][]string
	for _, d := range all {
		row := []string{d.Name, d.ProviderID, output.Size(d.SizeBytes), fmt.Sprint(d.Transactions)}
		if deleted {
			row[3] = output.Moment(d.DeletedAt)
		}
		rows = append(rows, append(row, output.Age(d.HistorySince, resp.GetNow().AsTime())))
	}
	return output.Table(c.IO.Out, columns, rows)
}

func listAsCSV(c *client.Client, all []api.Database) error {
	var rows capability.Values
	for _, d := range all {
		rows = rows.Append(capability.Value{Kind: capability.Text, Bytes: []byte(d.Name)}).
			Append(capability.Value{Kind: capability.Text, Bytes: []byte(d.ProviderID)}).
			Append(capability.Value{Kind: capability.Integer, Int: int64(d.SizeBytes)}).
			Append(capability.Value{Kind: capability.Integer, Int: int64(d.Transactions)})
	}
	return sqlshell.PrintCSV(c.IO.Out, []string{"name", "provider_id", "size_bytes", "transactions"}, rows, sqlshell.CSVStyle(c))
}
