// Package recipes contains the code of docs/guides/go-recipes.md. Run "sqlc generate" after you change a query.
package recipes
