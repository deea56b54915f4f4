// What the server sends, as far as the page uses it. The definitions are in overview/, panels/ and offers.rs.

type Health = "idle" | "good" | "warning" | "bad";
type Child = Node | string | false | null | undefined;
type Subject = { node: string } | { resource: string };

interface Failure { status?: number; reason: string; help?: string }
interface Offer { verb: string; target: string; role: string; action: { action: string; node?: string | null } }
interface Attention { health: Health; what: string; why: string; fix: string; consequences: string[]; offers: Offer[] }
interface Served { name: string; health: Health; state: string; places: string; remark: string; hours: Health[]; day: string }
interface Transition { done: number; total: number; steps: string[] }
interface ClusterNode { name: string; health: Health; state: string; remarks: string; is_online: boolean; is_standby: boolean }
interface Cell { node: string; health: Health; state: string }
interface Resource { id: string; health: Health; depth: number; kind: string; state: string; summary: string; remarks: string; cells: Cell[] }
interface Value { text: string; health?: Health; link?: Subject; is_code?: boolean }
interface Panel { title: string; summary: Value | null; columns: string[]; rows: Value[][]; note: string; offers: Offer[] }
interface Service { resource: string; what: string; down_ms: number | null; is_upper_limit: boolean; is_left_down: boolean }
interface Happening { at_ms: number; text: string; details: string[] }
interface Details { summary: Value; remarks: string; offers: Offer[]; panels: Panel[]; incidents: Incident[] }
interface Finding { severity: string; line: number | null; columns: [number, number] | null; message: string; help: string }
interface Outcome { service: string; outcome: string; nodes: string[]; instances: number; of: number; away_ms_max: number | null }

interface Incident {
  at_ms: number;
  text: string;
  is_failure: boolean;
  details: string[];
  services: Service[];
  milestones: { name: string; after_ms: number }[];
  outcome: "no-action" | "in-progress" | "finished" | "recovered" | "unresolved";
  ending: string;
}

interface Point { at_ms: number; queries_per_s: number; commit_us: number | null; connections: number; queue: number; disk_permille: number }
interface Graphs { hour: Point[]; day: Point[] }
interface Mark { at_ms: number; is_failure: boolean; text: string }
interface Timeline { panel: Panel; spans: [number, number][]; bases: number[]; tested_ms: number | null }
interface Database {
  is_alone: boolean;
  health: Health;
  is_served: boolean;
  headline: string;
  detail: string;
  day: string;
  connect: Panel;
  panels: Panel[];
  backups: Timeline | null;
  marks: Mark[];
}

/** The part of the chart library that the page uses. */
declare class uPlot {
  constructor(options: object, data: (number | null)[][], place: HTMLElement);
  ctx: CanvasRenderingContext2D;
  bbox: { left: number; top: number; height: number };
  cursor: { idx?: number | null };
  data: (number | null)[][];
  valToPos(value: number, scale: string, isInCanvas: boolean): number;
  setData(data: (number | null)[][]): void;
  setSize(size: { width: number; height: number }): void;
}

interface Overview {
  at_ms: number;
  database: Database | null;
  cluster: string;
  seen_from: string;
  has_quorum: boolean;
  revision: number;
  services: Served[];
  attention: Attention[];
  transition: Transition | null;
  nodes: ClusterNode[];
  resources: Resource[];
  offers: Offer[];
  site: Panel[];
  incidents: Incident[];
  events: Happening[];
}

interface Matrix {
  services: { service: string }[];
  single: { faults: string[]; services: Outcome[]; clients?: { notice: string; text: string } }[];
  single_points_of_failure: { fault: string; lost: string[] }[];
}
