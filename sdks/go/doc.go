// Package holdfast runs durable handlers for a Holdfast server.
package holdfast
