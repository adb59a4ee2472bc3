"""An application of our own that needs the same features as ksqlDB's quick start, whose text has another licence."""
CREATE = [
    """CREATE STREAM ferryReports (callSign VARCHAR, longitude DOUBLE, latitude DOUBLE)
  WITH (partitions=1, kafka_topic='reports', value_format='json');""",
    """CREATE TABLE lastSeen AS
  SELECT callSign, LATEST_BY_OFFSET(longitude) AS east, LATEST_BY_OFFSET(latitude) AS north
  FROM ferryreports GROUP BY callSign EMIT CHANGES;""",
    """CREATE TABLE approaches AS
  SELECT ROUND(GEO_DISTANCE(54.32, 10.14, north, east), -1) AS kilometresToPort, COUNT(*) AS count, COLLECT_LIST(callSign) AS ferries
  FROM lastSeen GROUP BY ROUND(GEO_DISTANCE(54.32, 10.14, north, east), -1);""",
]
PUSH = """-- The harbour is at 54.32, 10.14
SELECT * FROM ferryReports
  WHERE GEO_DISTANCE(54.32, 10.14, latitude, longitude) < 4 EMIT CHANGES;"""
INSERT = "INSERT INTO ferryReports (callSign, latitude, longitude) VALUES ('{}', {}, {});\n"
FERRIES = [("albatross", 54.9, 10.9), ("driftice", 54.4, 10.2), ("sandwave", 54.33, 10.15),
           ("seaspray", 54.34, 10.16), ("moonbeam", 54.325, 10.145), ("fulmar", 55.1, 11.0)]
PULL = "SELECT * from approaches WHERE kilometresToPort < 20;"
