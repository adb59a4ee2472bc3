//! Each wrong statement gets a place, a reason and a hint.

use crate::world::World;

/// `^` marks the place of the error, and the words after `=>` are a part of its text.
const REFUSALS: &str = "
SELECT * FROM ^ridez => Did you mean RIDES?
SELECT * FROM ^ksql_processing_log => dead-letter
SELECT ^ROWKEY FROM rides => declares with KEY
CREATE STREAM o (a INT) WITH (KAFKA_TOPIC='rides', ^KEY='a') => declare the key's column
SELECT ^dokc FROM rides => does not exist in RIDES
SELECT ^`km` FROM rides => Did you mean KM?
SELECT ^dock.name FROM rides => DOCK->field
SELECT km, ^km FROM rides => two columns KM
SELECT ^km->* FROM rides => no fields
SELECT * FROM ^bikes => CREATE SOURCE TABLE
SELECT COUNT(*) FROM rides GROUP BY ^dock => Add EMIT CHANGES
CREATE TABLE o AS SELECT ^COUNT(*) FROM rides => needs GROUP BY
INSERT INTO fares SELECT bike, ^SUM(km) AS cents FROM rides => needs GROUP BY
SELECT ^COUNT(*) FROM rides => Add EMIT CHANGES
SELECT ^COUNT(*) FROM wide => Add EMIT CHANGES
SELECT ^km, COUNT(*) FROM rides EMIT CHANGES => not a part of GROUP BY
SELECT COUNT(*) FROM rides PARTITION BY ^dock EMIT CHANGES => Write GROUP BY
SELECT COUNT(*), ^EXPLODE(ARRAY[1]) FROM rides EMIT CHANGES => can't call a table function
SELECT ^MAX(gears) FROM bikes EMIT CHANGES => can't aggregate a table
SELECT ^km, COUNT(*) FROM rides GROUP BY dock EMIT CHANGES => LATEST_BY_OFFSET(KM)
SELECT dock FROM rides GROUP BY ^dock EMIT CHANGES => needs an aggregate function
SELECT ^MAX(gears) FROM bikes GROUP BY home EMIT CHANGES => can't aggregate a table
SELECT MAX(^WINDOWEND) FROM rides WINDOW SESSION (1 HOUR) GROUP BY dock EMIT CHANGES => not available here
SELECT * FROM bikes PARTITION BY ^home EMIT CHANGES => key of a table
SELECT km FROM rides PARTITION BY km, ^rides.km EMIT CHANGES => twice
SELECT ^bike FROM bikes b JOIN locks l ON b.bike = l.bike EMIT CHANGES => B.BIKE, L.BIKE
SELECT * FROM rides r ^JOIN fares f ON r.bike = f.bike EMIT CHANGES => needs WITHIN
SELECT * FROM rides JOIN docks ON dock = ^city EMIT CHANGES => whole primary key
SELECT * FROM rides JOIN docks ON km ^= id EMIT CHANGES => CAST(RIDES.KM AS STRING)
SELECT * FROM rides JOIN docks ON dock ^> id EMIT CHANGES => one equality
SELECT * FROM docks ^JOIN rides ON dock = id EMIT CHANGES => stream first
SELECT * FROM rides ^JOIN wide ON dock = id EMIT CHANGES => PARTITIONS=1
SELECT * FROM docks a JOIN ^docks b ON a.id = b.id EMIT CHANGES => with itself
CREATE STREAM o AS SELECT ^km FROM rides => Add BIKE
CREATE STREAM o AS SELECT bike, ^bike AS b FROM rides => AS_VALUE(BIKE)
CREATE TABLE ^o AS SELECT * FROM rides => Write CREATE STREAM
CREATE STREAM o WITH (^KAFKA_TOPIC='rides') AS SELECT * FROM rides => its own results
CREATE STREAM ^rides AS SELECT * FROM fares => already exists
CREATE STREAM ^`../o` AS SELECT * FROM fares => not a valid name
CREATE STREAM o (a INT) WITH (^KAFKA_TOPIK='rides') => Did you mean KAFKA_TOPIC?
CREATE STREAM o (a INT) WITH (^KAFKA_TOPIC='a b') => not a valid name
CREATE STREAM o (a INT) WITH (^KAFKA_TOPIC='new') => Add PARTITIONS
CREATE STREAM o (a INT) WITH (KAFKA_TOPIC='rides', ^PARTITIONS=2) => exists with PARTITIONS=1
CREATE STREAM o (a STRING) WITH (KAFKA_TOPIC='rides', ^TIMESTAMP='a') => Add a TIMESTAMP_FORMAT
CREATE STREAM o (a INT, ^a INT) WITH (KAFKA_TOPIC='rides') => already
CREATE STREAM o (^a INT HEADER('a')) WITH (KAFKA_TOPIC='rides') => Declare it as BYTES
CREATE TABLE ^o (a INT) WITH (KAFKA_TOPIC='rides') => needs a primary key
INSERT INTO ^fares SELECT bike, km FROM rides => `CENTS` INTEGER
INSERT INTO ^fares VALUES ('a') => BIKE, CENTS
INSERT INTO fares VALUES (^a, 1) => single quotes
INSERT INTO ^docks (city) VALUES ('Oslo') => Give ID a value
INSERT INTO ^wide VALUES ('a', 1) => read-only
DROP TABLE ^wide DELETE TOPIC => read-only
DROP TABLE ^rides => is a stream
TERMINATE ^CST_WIDE_1 => Drop the table";

#[test]
fn a_wrong_statement_gets_its_place_and_a_hint() {
    let mut world = World::new("CREATE SOURCE TABLE wide (id STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='wide', PARTITIONS=2)");
    for (statement, words) in REFUSALS.trim().lines().map(|line| line.split_once(" => ").unwrap()) {
        let position = world.refuses(&format!("\n{}", statement.replace('^', "")), words).position.unwrap();
        assert_eq!((position.line, position.column as usize), (2, statement.find('^').unwrap() + 1), "{statement}");
    }
}
