-- The table has no unique key, so a repeated transaction leaves a second row.
CREATE TABLE releases (app varchar(200) NOT NULL);
