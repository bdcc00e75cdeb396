/**
 * Animates writes on the cluster graph of the demo's page. For each acknowledged write, one small particle travels from
 * the writing node to each connected peer. The particle is round if the nodes report that their data goes over P2P, and
 * square if it goes over HTTP.
 *
 * The canvas is redrawn only while there are particles. Nothing is animated if the visitor's system is set to reduce
 * motion.
 */
import { useEffect, useRef } from 'preact/hooks';
import type { PairLink } from '../room/links.ts';
import { computeEdge } from './layout.ts';
import type { Point, GraphLayout } from './layout.ts';
import { usePage } from './page-context.ts';

/** How long a particle takes from one node to another. */
const TRAVEL_TIME_MS = 700;
/** A viewer could not distinguish more particles than this, and each particle costs drawing time. */
const MAX_PARTICLES = 240;
/** A particle fades out during this final share of its travel time. */
const FADE_OUT_SHARE = 0.25;
const SQUARE_SIZE_PX = 5.2;
const CIRCLE_RADIUS_PX = 2.8;

interface Particle {
  readonly from: Point;
  readonly to: Point;
  /** The transport over which the write travels. */
  readonly lung: 'p2p' | 'http';
  /** The start of the animation, as a value of `performance.now()`. */
  readonly startedAt: number;
}

interface WriteAnimationProps {
  readonly layout: GraphLayout;
  readonly links: readonly PairLink[];
}

export function WriteAnimation({ layout, links }: WriteAnimationProps) {
  const { store } = usePage();
  const canvasRef = useRef<HTMLCanvasElement>(null);
  // The effect below reads the props through a ref, so that it need not restart whenever they change.
  const latestProps = useRef({ layout, links });
  latestProps.current = { layout, links };

  useEffect(() => {
    const reducedMotionQuery = window.matchMedia('(prefers-reduced-motion: reduce)');
    let particles: Particle[] = [];
    // The id of the requested animation frame is 0 while the animation is idle.
    let frameRequestId = 0;

    const drawFrame = (now: number): void => {
      const canvas = canvasRef.current;
      if (canvas === null) return;
      const context = canvas.getContext('2d');
      if (context === null) return;

      resetCanvas(canvas, context, latestProps.current.layout);
      particles = particles.filter((particle) => now - particle.startedAt < TRAVEL_TIME_MS);

      const style = getComputedStyle(canvas);
      const colours = { p2p: style.getPropertyValue('--p2p'), http: style.getPropertyValue('--http') };
      for (const particle of particles) drawParticle(context, particle, now, colours[particle.lung]);

      frameRequestId = particles.length > 0 ? requestAnimationFrame(drawFrame) : 0;
    };

    const addParticles = (writerName: string): void => {
      const now = performance.now();
      for (const link of latestProps.current.links) {
        if (particles.length >= MAX_PARTICLES) break;
        const touchesWriter = link.firstNode === writerName || link.secondNode === writerName;
        if (link.activeLung === null || !touchesWriter) continue;

        const peerName = link.firstNode === writerName ? link.secondNode : link.firstNode;
        const edge = computeEdge(latestProps.current.layout, writerName, peerName, link.activeLung);
        if (edge === null) continue;
        particles.push({ from: edge[0], to: edge[1], lung: link.activeLung, startedAt: now });
      }
    };

    const unsubscribe = store.onEvent((event) => {
      const isAcknowledgedWrite = event.type === 'write' && event.outcome === 'acknowledged';
      if (!isAcknowledgedWrite || reducedMotionQuery.matches) return;

      addParticles(event.node);
      if (frameRequestId === 0 && particles.length > 0) frameRequestId = requestAnimationFrame(drawFrame);
    });

    return () => {
      unsubscribe();
      cancelAnimationFrame(frameRequestId);
    };
  }, [store]);

  return <canvas ref={canvasRef} class="sparks" aria-hidden="true" />;
}

/** Clears the canvas, and fits it to the size of the graph and to the pixel density of the screen. */
function resetCanvas(
  canvas: HTMLCanvasElement,
  context: CanvasRenderingContext2D,
  { width, height }: GraphLayout,
): void {
  const scale = window.devicePixelRatio;
  const deviceWidth = Math.round(width * scale);
  const deviceHeight = Math.round(height * scale);
  if (canvas.width !== deviceWidth) canvas.width = deviceWidth;
  if (canvas.height !== deviceHeight) canvas.height = deviceHeight;

  context.setTransform(scale, 0, 0, scale, 0, 0);
  context.clearRect(0, 0, width, height);
}

function drawParticle(
  context: CanvasRenderingContext2D,
  particle: Particle,
  now: number,
  colour: string,
): void {
  const progress = Math.max(0, (now - particle.startedAt) / TRAVEL_TIME_MS);
  // The particle starts fast, and slows down as it arrives.
  const easedProgress = 1 - (1 - progress) ** 2;
  const x = particle.from.x + (particle.to.x - particle.from.x) * easedProgress;
  const y = particle.from.y + (particle.to.y - particle.from.y) * easedProgress;

  context.globalAlpha = Math.min(1, (1 - progress) / FADE_OUT_SHARE);
  context.fillStyle = colour;
  if (particle.lung === 'http') {
    context.fillRect(x - SQUARE_SIZE_PX / 2, y - SQUARE_SIZE_PX / 2, SQUARE_SIZE_PX, SQUARE_SIZE_PX);
    return;
  }
  context.beginPath();
  context.arc(x, y, CIRCLE_RADIUS_PX, 0, 2 * Math.PI);
  context.fill();
}
