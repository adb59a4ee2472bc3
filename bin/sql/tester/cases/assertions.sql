--@test: a table drops the row that leaves its filter
CREATE TABLE tanks (id INT PRIMARY KEY, litres DECIMAL(5, 1)) WITH (KAFKA_TOPIC='tanks', FORMAT='AVRO');
CREATE TABLE low AS SELECT * FROM tanks WHERE litres < 10;
ASSERT TABLE low (id INT PRIMARY KEY, litres DECIMAL(5, 1)) WITH (KAFKA_TOPIC='LOW', FORMAT='avro');
INSERT INTO tanks (ROWTIME, id, litres) VALUES (40, 7, 2.5);
INSERT INTO tanks VALUES (7, 80);
ASSERT VALUES low (ROWTIME, id, litres) VALUES (40, 7, 2.5);
ASSERT NULL VALUES low (id) KEY (7);

/* A comment hides a directive:
--@test: not a test
*/
--@test: a replaced query keeps its state, and a paused one catches up
DEFINE topic = 'rings';
CREATE STREAM rings (door STRING KEY, loud BOOLEAN) WITH (KAFKA_TOPIC='${topic}', VALUE_FORMAT='PROTOBUF');
INSERT INTO rings VALUES ('Tür', true);
CREATE TABLE counts AS SELECT door, COUNT(*) AS n FROM rings GROUP BY door;
INSERT INTO rings VALUES ('Tür', false);
CREATE OR REPLACE TABLE counts AS SELECT door, COUNT(*) AS n FROM rings WHERE loud GROUP BY door;
PAUSE ALL;
INSERT INTO rings VALUES ('Tür', true);
RESUME ALL;
ASSERT VALUES rings (loud) VALUES (true);
ASSERT VALUES rings (door) VALUES ('Tür');
ASSERT VALUES counts VALUES ('Tür', 1);
ASSERT VALUES counts VALUES ('Tür', 2);

--@test: an assertion sees the window
CREATE STREAM laps (runner STRING KEY, metres INT) WITH (KAFKA_TOPIC='laps', VALUE_FORMAT='JSON');
CREATE TABLE paces AS SELECT runner, SUM(metres) AS run FROM laps WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY runner;
INSERT INTO laps (ROWTIME, runner, metres) VALUES (61000, 'Ida', 400);
ASSERT VALUES paces (runner, run, WINDOWSTART, WINDOWEND) VALUES ('Ida', 400, 60000, 120000);

--@test: a wrong statement is expected
--@expected.error: KsqlException
--@expected.message: NOWHERE
CREATE STREAM lost AS SELECT * FROM nowhere;
