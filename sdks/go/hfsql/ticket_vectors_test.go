package hfsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	hf "holdfast"
	"holdfast/internal/sqlbridge"
	"holdfast/internal/value"
)

// ticketVectors has the format of sdks/protocol/README.md.
type ticketVectors struct {
	Ticket, ID, Schema string
	Tables             map[Dialect]string
	Statements         []struct {
		Name, SQL string
		Dialect   Dialect
	}
	Executions []executionVector
}

type executionVector struct {
	Name, Behavior, Outcome string
	Before, After           any
	IsUndo, LosesResponse   bool
	Calls                   []string
}

const noRow, transactionID = "-", "9"

// A vectorDatabase is a ticket table with one connection. It accepts only the statements of the vectors.
type vectorDatabase struct {
	*ticketVectors
	t             *testing.T
	dialect       Dialect
	rows          map[string]any // nil until the table exists
	snapshot      map[string]any // nil outside a transaction
	losesResponse bool
}

func (d *vectorDatabase) open() *DB {
	pool := sql.OpenDB(d)
	pool.SetMaxOpenConns(1)
	d.t.Cleanup(func() { pool.Close() })
	return New(pool, d.dialect)
}

func (d *vectorDatabase) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d *vectorDatabase) Driver() driver.Driver                        { return nil }
func (d *vectorDatabase) Prepare(string) (driver.Stmt, error)          { return nil, errors.ErrUnsupported }
func (d *vectorDatabase) Close() error                                 { return nil }

func (d *vectorDatabase) Begin() (driver.Tx, error) {
	d.snapshot = maps.Clone(d.rows)
	return d, nil
}

func (d *vectorDatabase) Rollback() error {
	d.rows, d.snapshot = d.snapshot, nil
	return nil
}

func (d *vectorDatabase) Commit() error {
	if d.snapshot = nil; d.losesResponse {
		return io.ErrUnexpectedEOF
	}
	return nil
}

func (d *vectorDatabase) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	before := maps.Clone(d.rows)
	if _, err := d.QueryContext(ctx, query, args); err != nil || maps.Equal(before, d.rows) {
		return driver.RowsAffected(0), err
	}
	return driver.RowsAffected(1), nil
}

var (
	singleID    = regexp.MustCompile(`IN \(('[^']*')\)`)
	quotedTime  = regexp.MustCompile(`'(\d+)'`)
	templateKey = regexp.MustCompile(`\\\{(\w+)\\\}`)
)

func (d *vectorDatabase) QueryContext(_ context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	table := d.Tables[d.dialect]
	if query == "SELECT txid_current()::text" {
		return &singleRow{transactionID}, nil
	} else if !strings.Contains(query, table) {
		return &singleRow{d.Schema, true}, nil
	}
	for _, arg := range args {
		query = strings.ReplaceAll(query, fmt.Sprint("$", arg.Ordinal), fmt.Sprintf("'%v'", arg.Value))
	}
	query = quotedTime.ReplaceAllString(singleID.ReplaceAllString(query, "= $1"), "$1")
	for _, statement := range d.Statements {
		template := regexp.QuoteMeta(strings.Replace(statement.SQL, "{table}", table, 1))
		pattern := regexp.MustCompile("^" + templateKey.ReplaceAllString(template, "(?P<$1>[^' ]*)") + "$")
		if !pattern.MatchString(query) || statement.Dialect != "" && statement.Dialect != d.dialect || statement.Name == "read" && d.snapshot != nil {
			continue
		}
		next := pattern.ReplaceAllString(query, "$new")
		if strings.Contains(query, "|| txid_current()") {
			next += "/" + transactionID
		}
		return d.apply(statement.Name, pattern.ReplaceAllString(query, "$id"), pattern.ReplaceAllString(query, "$old"), next)
	}
	d.t.Errorf("unexpected statement: %s", query)
	return &singleRow{}, nil
}

func (d *vectorDatabase) apply(name, id, old, next string) (driver.Rows, error) {
	switch state, exists := d.rows[id]; {
	case d.rows == nil && name == "create":
		d.rows = map[string]any{}
	case d.rows == nil:
		return nil, errors.New("no such table")
	case old != "" && state != old:
		return &singleRow{}, nil
	case name == "issue":
		d.rows[id] = nil
	case name == "store", name == "take" && exists && state == nil:
		d.rows[id] = next
	case name == "take" && !exists && d.dialect == Postgres:
		d.rows[id] = noRow
	case name == "delete", name == "close" && state == nil:
		delete(d.rows, id)
	}
	if state, exists := d.rows[id]; exists {
		return &singleRow{state}, nil
	}
	return &singleRow{}, nil
}

// A singleRow is a result set, which has no rows if it is empty.
type singleRow []driver.Value

func (r *singleRow) Columns() []string { return make([]string, len(*r)) }
func (r *singleRow) Close() error      { return nil }

func (r *singleRow) Next(into []driver.Value) error {
	if copy(into, *r) == 0 {
		return io.EOF
	}
	*r = nil
	return nil
}

// rowsOf returns a table that holds the ticket of the vectors in this state.
func (v *ticketVectors) rowsOf(state any) map[string]any {
	if state == noRow {
		return map[string]any{}
	}
	return map[string]any{v.ID: state}
}

func (d *vectorDatabase) execute(vector executionVector) (outcome string, calls []string) {
	const undoID = "11111111-1111-4111-8111-111111111111"
	failure := map[string]error{"error": errors.New("unavailable"), "terminal": &hf.Error{Status: 422}}[vector.Behavior]
	original := &transaction{db: d.open(), name: "a", resultType: reflect.TypeFor[string]()}
	original.fn = func(context.Context, Tx, []byte) (any, error) {
		calls = append(calls, "a")
		return "a done", failure
	}
	step := original.describe([]hf.StepOption{Undo(func(_ context.Context, _ Tx, result string) error {
		calls = append(calls, "undo a of "+result)
		return failure
	})})
	e := sqlbridge.Execution{Ticket: d.Ticket, Attempt: 1}
	e.Call = func(ctx context.Context, fn func(context.Context) (any, error)) ([]byte, error) {
		result, err := fn(ctx)
		if err != nil {
			return nil, err
		}
		return value.Encode(result)
	}
	if vector.IsUndo {
		d.rows[undoID] = nil
		step, e.Ticket, e.UndoneTicket = step.Undo, undoID+"@"+d.Schema, d.Ticket
	}
	result, err := step.Execute(d.t.Context(), e)
	delete(d.rows, undoID)
	var terminal *hf.Error
	switch {
	case err == nil:
		return "value " + string(result), calls
	case sqlbridge.IsPause(err):
		return "pause", calls
	case errors.As(err, &terminal):
		return fmt.Sprint("failure ", terminal.Status), calls
	}
	return "retry", calls
}

func TestTicketVectors(t *testing.T) {
	vectors := &ticketVectors{}
	data, err := os.ReadFile("../../protocol/vectors/tickets.json")
	if err = errors.Join(err, json.Unmarshal(data, vectors)); err != nil {
		t.Fatal(err)
	}
	for _, dialect := range []Dialect{Postgres, MySQL} {
		t.Run(string(dialect)+"/the first ticket creates the table", func(t *testing.T) {
			d := &vectorDatabase{ticketVectors: vectors, t: t, dialect: dialect}
			db := d.open()
			ticket, err := db.issue(t.Context())
			id, schema, _ := strings.Cut(ticket, "@")
			if err != nil || !idPattern.MatchString(id) || schema != d.Schema || !maps.Equal(d.rows, map[string]any{id: nil}) {
				t.Fatalf("got %q, %v and the rows %v", ticket, err, d.rows)
			}
			if <-db.release(ticket, true); len(d.rows) > 0 {
				t.Errorf("rows are left: %v", d.rows)
			}
		})
		for _, vector := range vectors.Executions {
			t.Run(string(dialect)+"/"+vector.Name, func(t *testing.T) {
				d := &vectorDatabase{ticketVectors: vectors, t: t, dialect: dialect, rows: vectors.rowsOf(vector.Before), losesResponse: vector.LosesResponse}
				outcome, calls := d.execute(vector)
				if outcome != vector.Outcome || !slices.Equal(calls, vector.Calls) || !maps.Equal(d.rows, vectors.rowsOf(vector.After)) {
					t.Errorf("got %q, the calls %q and the rows %v; want %+v", outcome, calls, d.rows, vector)
				}
			})
		}
	}
}
