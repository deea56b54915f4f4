package main

import (
	"database/sql"
	"fmt"
	"log"
	"os"

	"github.com/go-sql-driver/mysql"

	database "settings"
)

func main() {
	connector, err := mysql.NewConnector(database.Config())
	if err != nil {
		log.Fatal(err)
	}
	var answer string
	if err := sql.OpenDB(connector).QueryRow(os.Getenv("QUERY")).Scan(&answer); err != nil {
		log.Fatal(err)
	}
	fmt.Println(answer)
}
