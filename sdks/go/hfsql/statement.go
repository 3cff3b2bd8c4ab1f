package hfsql

import (
	"fmt"
	"strconv"
)

// operands collects the values of one statement. As for tickets, MySQL gets literals, and PostgreSQL gets parameters.
type operands struct {
	dialect Dialect
	args    []any
}

func (o *operands) parameter(value any) string {
	o.args = append(o.args, value)
	return o.dialect.placeholder(len(o.args))
}

// token adds text that needs no escaping, such as a validated ID or base64.
func (o *operands) token(text string) string {
	if o.dialect == MySQL {
		return "'" + text + "'"
	}
	return o.parameter(text)
}

// binary adds arbitrary text for a binary column.
func (o *operands) binary(text string) string {
	if o.dialect == MySQL {
		return fmt.Sprintf("X'%x'", text)
	}
	return o.parameter([]byte(text))
}

func (o *operands) number(n int64) string {
	if o.dialect == MySQL {
		return strconv.FormatInt(n, 10)
	}
	return o.parameter(n)
}

// onDuplicateID continues an INSERT, and is followed by the assignments for an existing row.
func (d Dialect) onDuplicateID() string {
	if d == MySQL {
		return " ON DUPLICATE KEY UPDATE "
	}
	return " ON CONFLICT (id) DO UPDATE SET "
}
